//! Generates Rust code from two schemas: the counter, and what every node offers on its port.

use std::{env, fs, os::unix::fs::symlink, path::PathBuf};

fn main() {
    println!("cargo:rerun-if-env-changed=CAPNP_INCLUDE");
    println!("cargo:rerun-if-changed=../../../samples/counter/counter.capnp");
    let include = env::var_os("CAPNP_INCLUDE").map_or_else(source_tree, PathBuf::from);
    capnpc::CompilerCommand::new()
        .import_path(&include)
        .src_prefix(include.join("troupe/actors"))
        .file(include.join("troupe/actors/gateway.capnp"))
        .src_prefix("../../../samples/counter")
        .file("../../../samples/counter/counter.capnp")
        .run()
        .expect("expected troupe/actors/gateway.capnp in CAPNP_INCLUDE, and libcapnp-dev");
}

/// Returns a folder in which `troupe` is a link to the source tree around this example.
fn source_tree() -> PathBuf {
    let include = PathBuf::from(env::var_os("OUT_DIR").unwrap());
    let _ = fs::remove_file(include.join("troupe")); // Left by an earlier build.
    symlink(fs::canonicalize("../../..").unwrap(), include.join("troupe")).unwrap();
    include
}
