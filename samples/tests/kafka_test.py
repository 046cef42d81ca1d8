#!/usr/bin/env python3
"""kafka_test.py BIN [--measure [PART...]]: tests the Kafka sample, or measures it, with the programs in BIN.

Three durable nodes and the bridges run against the mock cluster of librdkafka, which is in this process. kcat writes
and reads its topics. Nodes and bridges are killed, and all totals must be exact.
"""
import argparse
import collections
import contextlib
import ctypes
import http.client
import json
import os
import re
import shutil
import socket
import subprocess
import sys
import tempfile
import time
from pathlib import Path

LIMIT = 180 * float(os.environ.pop("TROUPE_TEST_SLOWDOWN", 1))  # Nodes would refuse the variable.
GOAL = 50_000  # Events per second.
# The mock keeps 5 MiB of each partition, so the bills need many.
TOPICS = {"usage": 4, "bills": 64, "rejects": 1}


class MockKafka:
    """Three brokers on loopback, with ports that the kernel chooses."""

    def __init__(self):
        self.library = library = ctypes.CDLL("librdkafka.so.1")
        library.rd_kafka_new.restype = library.rd_kafka_mock_cluster_new.restype = ctypes.c_void_p
        library.rd_kafka_mock_cluster_bootstraps.restype = ctypes.c_char_p
        library.rd_kafka_conf_new.restype = ctypes.c_void_p
        conf, error = ctypes.c_void_p(library.rd_kafka_conf_new()), ctypes.create_string_buffer(512)
        library.rd_kafka_conf_set(conf, b"log_level", b"3", error, ctypes.c_size_t(len(error)))
        owner = ctypes.c_void_p(library.rd_kafka_new(0, conf, error, ctypes.c_size_t(len(error))))
        assert owner, error.value
        self.cluster = ctypes.c_void_p(library.rd_kafka_mock_cluster_new(owner, 3))
        self.brokers = library.rd_kafka_mock_cluster_bootstraps(self.cluster).decode()
        for topic, partitions in TOPICS.items():
            self.do("topic_create", topic.encode(), partitions, 3)
        self.answer_at_once()

    def answer_at_once(self):
        """Sets TCP_NODELAY, as Kafka's brokers do. The mock does not, which delays each page of events by 40 ms."""
        listeners = set()
        for descriptor in map(int, os.listdir("/proc/self/fd")):
            with contextlib.suppress(OSError), socket.fromfd(descriptor, socket.AF_INET, socket.SOCK_STREAM) as one:
                address = ":".join(map(str, one.getsockname()))
                if address in self.brokers.split(","):
                    one.setsockopt(socket.IPPROTO_TCP, socket.TCP_NODELAY, 1)  # Its connections inherit that.
                    listeners.add(address)
        assert len(listeners) == 3

    def do(self, name, *arguments):
        assert getattr(self.library, f"rd_kafka_mock_{name}")(self.cluster, *arguments) == 0

    def refuse_next_write(self, code):
        self.library.rd_kafka_mock_push_request_errors_array(
            self.cluster, ctypes.c_int16(0), ctypes.c_size_t(1), (ctypes.c_int * 1)(code))

    def kcat(self, *arguments, lines=""):
        return subprocess.run(["kcat", "-q", "-F", "/dev/null", "-b", self.brokers, *map(str, arguments)], input=lines,
                              stdout=subprocess.PIPE, text=True, check=True, timeout=LIMIT).stdout

    def write(self, partition, lines, codec="zstd"):
        self.kcat("-P", "-t", "usage", "-p", partition, "-z", codec, "-X", "enable.idempotence=true",
                  "-X", "queue.buffering.max.messages=0", lines="".join(f"{line}\n" for line in lines))

    def read(self, topic):
        """Returns the values in order, each id once, and how many were repeated."""
        lines = self.kcat("-C", "-t", topic, "-e", "-X", "fetch.wait.max.ms=10", "-f", "%h %s\n").splitlines()
        values = {}
        for line in lines:
            header, value = line.split(" ", 1)
            assert values.setdefault(header, value) == value, f"two events have the {header}"
        return [json.loads(value) for value in values.values()], len(lines) - len(values)


class Lab:
    """The nodes, the bridges and a Kafka, and what they must have in the end."""

    def __init__(self, programs, partitions, *node_flags):
        self.programs, self.partitions, self.node_flags = programs, range(partitions), node_flags
        self.work = Path(tempfile.mkdtemp(prefix="troupe-kafka-", dir="/var/tmp"))
        self.kafka, self.commands, self.running = MockKafka(), {}, {}
        self.totals, self.bills, self.ends = collections.Counter(), collections.defaultdict(list), [0] * partitions
        sockets = [socket.create_server(("127.0.0.1", 0)) for _ in range(3)]
        self.addresses = [f"127.0.0.1:{one.getsockname()[1]}" for one in sockets]
        self.nodes = ",".join(self.addresses)
        for one in sockets:
            one.close()

    def __enter__(self):
        return self

    def __exit__(self, failure, *_):
        for process in self.running.values():
            process.kill()
            process.wait()
        for log in sorted(self.work.glob("*.log")) if failure else []:
            print(f"---- {log.name}", *log.read_text().splitlines()[-15:], sep="\n")
        shutil.rmtree(self.work)

    def start(self, name, program=None, *arguments):
        if program:
            self.commands[name] = [self.programs / program, *map(str, arguments)]
        with open(self.work / f"{name}.log", "a") as log:
            self.running[name] = subprocess.Popen(self.commands[name], stdin=subprocess.DEVNULL, stdout=log, stderr=log)

    def kill(self, *names):
        for name in names:
            assert self.running[name].poll() is None, f"{name} has ended by itself"
            self.running[name].kill()
            self.running.pop(name).wait()

    def restart(self, *names):
        self.kill(*names)
        for name in names:
            self.start(name)

    def log(self, name):
        return (self.work / f"{name}.log").read_text()

    def last_words(self, name):
        assert self.running[name].wait(LIMIT) == 1
        del self.running[name]
        return self.log(name).splitlines()[-1]

    def until(self, what, condition):
        end = time.monotonic() + LIMIT
        while not condition():
            assert all(process.poll() is None for process in self.running.values()), "a process has ended"
            assert time.monotonic() < end, f"waited in vain for {what}"
            time.sleep(0.05)

    def troupe(self, *words, check=True):
        return subprocess.run([self.programs / "troupe", *words, "--nodes", self.nodes], stdin=subprocess.DEVNULL,
                              stdout=subprocess.PIPE, stderr=subprocess.STDOUT, text=True, check=check).stdout

    def ask(self, actor, method):
        """Calls a read-only method through any node that answers."""
        end = time.monotonic() + LIMIT
        while time.monotonic() < end:
            for address in self.addresses:
                link = http.client.HTTPConnection(address, timeout=LIMIT)
                try:
                    link.request("POST", f"/actors/{actor}/{method}", "{}", {"Content-Type": "application/json"})
                    response = link.getresponse()
                    if response.status == 200:
                        return json.load(response)
                except (OSError, http.client.HTTPException):
                    pass
                finally:
                    link.close()
            time.sleep(0.05)
        raise TimeoutError(f"{actor} does not answer")

    def await_health(self):
        self.until("a healthy cluster", lambda: '"healthy":true' in self.troupe("status", "--json", check=False))

    def start_cluster(self):
        folder = Path(tempfile.mkdtemp(dir=self.work))
        for number, address in enumerate(self.addresses):
            self.start(f"n{number}", "troupe-meters", "--name", f"n{number}", "--listen", address, "--join", self.nodes,
                       "--expect", 3, "--data-dir", folder / str(number), *self.node_flags)
        self.await_health()

    def start_in(self, *partitions, topic_id="first"):
        for number in partitions or self.partitions:
            self.start(f"in{number}", "troupe-kafka", "in", self.nodes, self.kafka.brokers, "usage", number, topic_id)

    def start_out(self, outlet="bills"):
        self.start(outlet, "troupe-kafka", "out", self.nodes, self.kafka.brokers, outlet, outlet)

    def write(self, count, units, meters=10):
        """Adds `count` records to each partition, which has that many meters of its own."""
        for partition in self.partitions:
            names = [f"m{partition}.{number % meters}" for number in range(count)]
            self.write_raw(partition, [f'{{"meter":"{name}","units":{units}}}' for name in names])
            for name in names:
                self.totals[name] += units
                if self.totals[name] % 1000 < units:
                    self.bills[name].append(self.totals[name])

    def write_raw(self, partition, lines):
        self.kafka.write(partition, lines)
        self.ends[partition] += len(lines)

    def taken(self, topic_id="first"):
        return sum(self.ask(f"Inlet/{topic_id}-{number}", "progress")["progress"]["next"] for number in self.partitions)

    def confirmed(self, outlet="bills"):
        return self.ask(f"Outlet/{outlet}", "confirmed")["place"]["number"]

    def bill_count(self):
        return sum(map(len, self.bills.values()))

    def await_totals(self, topic_id="first"):
        self.until("the inlets", lambda: self.taken(topic_id) == sum(self.ends))
        for meter, total in self.totals.items():
            self.await_total(meter, total)

    def await_total(self, meter, total):
        def is_there():
            units = self.ask(f"Meter/{meter}", "total")["units"]
            assert units <= total, f"{meter} has {units} units, and not {total}"
            return units == total

        self.until(meter, is_there)

    def await_bills(self):
        self.until("the bills", lambda: self.confirmed() >= self.bill_count())
        assert self.confirmed() == self.bill_count()

    def check_bills(self):
        """Kafka must have each bill under one id, and in order. Returns how many it has got again."""
        events, repeats = self.kafka.read("bills")
        found = collections.defaultdict(list)
        for bill in events:
            found[bill["meter"]].append(bill["units"])
        assert found == self.bills, f"Kafka has {len(events)} bills, and {self.bill_count()} were made"
        return repeats


def test_kills(lab):
    lab.write_raw(0, ["no JSON", "x" * 300_000, '{"meter":"m0.0","units":-1}'])
    lab.start_in()
    lab.start_out()
    lab.start_out("rejects")
    for victims in ["in0", "in1"], ["n0"], ["bills"], ["n1", "in0", "bills"], ["n0", "n1", "n2"]:
        taken, confirmed = lab.taken(), lab.confirmed()
        lab.write(6000, 500)
        if "bills" in victims:
            lab.until("a confirmation", lambda: lab.confirmed() > confirmed)
        lab.until("a delivery", lambda: lab.taken() > taken)
        lab.restart(*victims)
    lab.await_totals()
    lab.await_bills()
    lab.check_bills()
    lab.until("the rejects", lambda: lab.confirmed("rejects") == 2)
    assert [reject["offset"] for reject in lab.kafka.read("rejects")[0]] == [0, 1]
    assert "the units must be above 0" in lab.troupe("dead-letters", "show", "Meter/*")
    lab.kill("rejects")


def test_trouble_in_kafka(lab):
    lab.kill("bills")
    lab.write(10, 1000)  # One bill for each meter, because a refusal may change their order.
    lab.await_totals()
    confirmed = lab.confirmed()
    lab.kafka.refuse_next_write(29)  # TOPIC_AUTHORIZATION_FAILED
    lab.start("bills")
    assert "The events stay in the outlet" in lab.last_words("bills")
    assert lab.confirmed() == confirmed
    for broker in 1, 2, 3:
        lab.kafka.do("broker_set_down", broker)
    lab.start("bills")
    lab.until("a refused connection", lambda: "Connection refused" in lab.log("bills"))
    assert lab.confirmed() == confirmed
    for broker in 1, 2, 3:
        lab.kafka.do("broker_set_up", broker)
    lab.write(20, 1000)
    lab.await_totals()
    lab.await_bills()
    assert lab.check_bills() > 0, "the partitions that have not refused their events get them again"


def test_restore(lab):
    lab.troupe("backup", lab.work / "backup")
    lab.write(100, 1000)
    lab.await_totals()
    lab.await_bills()
    lab.kill(*lab.running.copy())
    lab.write(100, 1000)
    lab.start_cluster()
    lab.troupe("restore", lab.work / "backup")
    lab.start_in()
    lab.start_out()
    lab.troupe("release", "--as-service")
    lab.await_totals()
    lab.await_bills()
    found = collections.Counter((bill["meter"], bill["units"]) for bill in lab.kafka.read("bills")[0])
    assert found.keys() == {(meter, units) for meter, bills in lab.bills.items() for units in bills}
    assert found.total() == lab.bill_count() + 100 * len(lab.partitions), "repeated work makes events with new ids"
    lab.kill("in0", "in1", "bills")


def test_topic_made_again(lab):
    lab.kafka, line = MockKafka(), '{"meter":"new","units":1}'
    lab.kafka.write(0, [line])
    lab.start_in(0)
    assert "ends before the inlet's offset" in lab.last_words("in0")
    lab.kafka.write(0, [line] * lab.ends[0])
    lab.start_in(0)
    assert "another record at a known offset" in lab.last_words("in0")
    lab.start_in(0, topic_id="second")
    lab.await_total("new", lab.ends[0] + 1)
    lab.kill("in0")


def test_dropped_records(lab):
    lab.kafka.write(1, ['{"meter":"late","units":1}' + " " * 100_000] * 70, codec="none")
    lab.start_in(1, topic_id="second")
    advice = re.search(r"dropped the records from 0 to below (\d+)\..*: troupe (call \S+ deliver) '(.*)'",
                       lab.last_words("in1"))
    lab.troupe(*advice[2].split(), advice[3])
    lab.start("in1")
    lab.await_total("late", 70 - int(advice[1]))


def test_wrong_arguments(lab):
    places = [lab.nodes, lab.kafka.brokers, "usage"]
    for arguments, status, text in [
            (["in", *places, "first", "0"], 2, "usage:"),
            (["in", *places, "0", "first", "auto.offset.reset=latest"], 1, "another value of auto.offset.reset"),
            (["out", *places, "bills", "acks=1"], 1, "acks"),
            (["out", *places, "bills", "no.such=1"], 1, "no.such")]:
        done = subprocess.run([lab.programs / "troupe-kafka", *arguments], capture_output=True, text=True,
                              timeout=LIMIT)
        assert done.returncode == status and text in done.stderr, done


def test(programs):
    with Lab(programs, 2, "--workers", 1, "--shards", 8, "--profile", "ci", "--scale", 4, "--trust-refused") as lab:
        lab.start_cluster()
        for step in (test_kills, test_trouble_in_kafka, test_restore, test_topic_made_again, test_dropped_records,
                     test_wrong_arguments):
            began = time.monotonic()
            step(lab)
            print(f"{step.__name__}: {time.monotonic() - began:.1f} s", flush=True)


def measure(programs, part, events, node_flags):
    """Returns the events per second, from the start of the bridges until the last event has had its effect."""
    with Lab(programs, TOPICS["usage"], *node_flags) as lab:
        lab.write(events // len(lab.partitions), 1 if part == "in" else 1000, meters=250)
        lab.start_cluster()
        if part == "out":
            lab.start_in()
            lab.await_totals()
            lab.kill(*(f"in{number}" for number in lab.partitions))
            lab.await_health()
        began = time.monotonic()
        if part != "out":
            lab.start_in()
        lab.start_out()
        progress = lab.taken if part == "in" else lab.confirmed
        bridges = [name for name in lab.running if not name.startswith("n")]
        for quarter, victims in enumerate([["n0"], bridges, ["n1"]], 1):
            lab.until("progress", lambda: progress() >= events * quarter // 4)
            lab.restart(*victims)
        lab.await_totals()
        lab.await_bills()
        seconds = time.monotonic() - began
        repeats = lab.check_bills()
        print(f"{part:8}{events:10,} events in {seconds:5.1f} s: {events / seconds:8,.0f}/s; "
              f"Kafka has got {repeats:,} again", flush=True)
        return events / seconds


def main():
    parts = ["in", "out", "through"]
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("programs", type=Path)
    parser.add_argument("--measure", action="store_true", help=f"exits with 1 below {GOAL:,} events/s in or out")
    parser.add_argument("--only", nargs="+", choices=parts, default=parts, help="measures only these parts")
    parser.add_argument("--events", type=int, default=1_000_000, help="a multiple of 4, at most 1,000,000")
    parser.add_argument("--node-flags", default="", help="further flags of the measured nodes")
    options = parser.parse_args()
    if not options.measure:
        return test(options.programs)
    rates = {part: measure(options.programs, part, options.events, options.node_flags.split()) for part in options.only}
    if any(rate < GOAL for part, rate in rates.items() if part != "through"):
        sys.exit(f"The goal of {GOAL:,} events per second is missed.")


if __name__ == "__main__":
    main()
