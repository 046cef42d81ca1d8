//! Adds 5 to the counter `visits` of a troupe cluster, then reads the counter.
//!
//! Usage: `count HOST:PORT...`, with the addresses of some nodes of the cluster.

use capnp::{traits::HasTypeId, Error, ErrorKind};
use capnp_rpc::{rpc_twoparty_capnp::Side, twoparty::VatNetwork, RpcSystem};
use futures::AsyncReadExt;
use std::{env, process, time::Duration};
use tokio::{net::TcpStream, task, time};
use tokio_util::compat::TokioAsyncReadCompatExt;

mod counter_capnp {
    include!(concat!(env!("OUT_DIR"), "/counter_capnp.rs"));
}
#[allow(dead_code)]
mod gateway_capnp {
    include!(concat!(env!("OUT_DIR"), "/gateway_capnp.rs"));
}
use counter_capnp::counter;

/// Connects to the node at `address`, and asks the node for the counter `key`.
async fn counter_at(address: &str, key: &str) -> Result<counter::Client, Error> {
    let stream = TcpStream::connect(address).await?;
    stream.set_nodelay(true)?;
    let (reader, writer) = stream.compat().split();
    let network = VatNetwork::new(reader, writer, Side::Client, Default::default());
    let mut rpc = RpcSystem::new(Box::new(network), None);
    let node: gateway_capnp::node::Client = rpc.bootstrap(Side::Server);
    task::spawn_local(rpc); // Sends and receives until the connection ends.

    let mut request = node.actor_request();
    request.get().set_type(counter::Client::TYPE_ID);
    request.get().set_key(key.as_bytes());
    let reply = request.send().promise.await?;
    reply.get()?.get_actor().get_as_capability()
}

/// Returns the counter `key`, from the first node that answers.
async fn find_counter(nodes: &[String], key: &str) -> Result<counter::Client, Error> {
    for address in nodes {
        match time::timeout(Duration::from_secs(5), counter_at(address, key)).await {
            Ok(Ok(counter)) => return Ok(counter),
            Ok(Err(error)) => eprintln!("{address}: {error}"),
            Err(_) => eprintln!("{address}: no answer within 5 s"),
        }
    }
    Err(Error::failed("found no node that works".into()))
}

async fn run(nodes: &[String]) -> Result<(), Error> {
    let mut counter = find_counter(nodes, "visits").await?;
    let mut request = counter.add_request();
    request.get().set_by(5);
    match request.send().promise.await {
        Ok(reply) => println!("add: {}", reply.get()?.get_value()),
        // The node was lost or too slow. A second `add` could count twice, so read the value.
        Err(error) if matches!(error.kind, ErrorKind::Disconnected | ErrorKind::Overloaded) => {
            eprintln!("it is not known whether 5 was added: {error}");
            counter = find_counter(nodes, "visits").await?;
        }
        Err(error) => return Err(error), // The method has failed, or the call was not valid.
    }
    let reply = counter.value_request().send().promise.await?;
    println!("value: {}", reply.get()?.get_value());
    Ok(())
}

#[tokio::main(flavor = "current_thread")]
async fn main() {
    let nodes: Vec<String> = env::args().skip(1).collect();
    if let Err(error) = task::LocalSet::new().run_until(run(&nodes)).await {
        eprintln!("{error}");
        process::exit(1);
    }
}
