#!/usr/bin/env -S python3 -B
"""files_test.py TROUPE TWIN_NODE

A file as people and spreadsheets save it gives the calls of a clean one, or a message that names the cause.
"""
import csv
import io
import json
import sys

from import_cluster import Cluster, run_tests, started

HEADER = ["key", "fullName", "cents", "share", "isActive", "plan", "joined", "tags", "address.zip", "address.city"]
ROWS = [["ann", "Zoë \"Z\", Jr.", "1234567", "1234.5", "true", "free", "2027-03-04T00:00:00Z", '["a"]', "01234",
         "Köln"],
        ["bob", "Bob\nBrown", "-1200", "0.25", "false", "payAsYouGo", "2027-01-25T14:30:00Z", "", "99999", "Oslo"]]
UNSET = {"note": None, "pause": "30s", "friend": None, "serial": 1, "pin": "<secret>"}
CALLS = {"ann": {"fullName": "Zoë \"Z\", Jr.", "cents": 1234567, "share": 1234.5, "isActive": True, "plan": "free",
                 "joined": "2027-03-04T00:00:00Z", "tags": ["a"], "address": {"zip": "01234", "city": "Köln"}, **UNSET},
         "bob": {"fullName": "Bob\nBrown", "cents": -1200, "share": 0.25, "isActive": False, "plan": "payAsYouGo",
                 "joined": "2027-01-25T14:30:00Z", "tags": [], "address": {"zip": "99999", "city": "Oslo"}, **UNSET}}
UTC = ["--time-zone", "UTC"]


def table(rows: list[list[str]], separator: str = ",", quoting: int = csv.QUOTE_MINIMAL) -> str:
    out = io.StringIO()
    csv.writer(out, delimiter=separator, lineterminator="\n", quoting=quoting).writerows(rows)
    return out.getvalue()


def with_column(name: str, *cells: str) -> str:
    """Returns the clean file, with these cells in one column, which may be new."""
    at = HEADER.index(name) if name in HEADER else len(HEADER)
    return table([row[:at] + [cell] + row[at + 1:] for row, cell in zip([HEADER, *ROWS], [name, *cells])])


CLEAN = table([HEADER, *ROWS])
OBJECTS = [json.dumps({"key": key, **{name: value for name, value in call.items() if name not in UNSET}}) + "\n"
           for key, call in CALLS.items()]


def show(cluster: Cluster, content: str | bytes, *flags: str, code: int = 0, says: str = "") -> dict[str, object]:
    output = cluster.run("import", cluster.write("in.txt", content), "Twin", "put", "--show-calls", *flags,
                         code=code, says=says)
    calls = [line.removeprefix("Twin/").split(" ", 1) for line in output.splitlines() if line.startswith("Twin/")]
    return {key: json.loads(parameters)["twin"] for key, parameters in calls}


def test_the_same_calls(cluster: Cluster) -> None:
    words = ["KEY", "Full Name", "cents ", "twin.share", "is_active", "PLAN", "joined", "tags", "Address ZIP",
             "address-city"]
    files: list[tuple[str | bytes, list[str]]] = [(content, []) for content in [
        CLEAN, CLEAN.rstrip(), CLEAN.replace("\n", "\r\n"), CLEAN.replace("\n", "\r"),
        *(table([HEADER, *ROWS], separator) for separator in ";\t|"), "sep=:\n" + table([HEADER, *ROWS], ":"),
        table([HEADER, *ROWS], quoting=csv.QUOTE_ALL), table([words, *ROWS]),
        table([row[::-1] for row in [HEADER, *ROWS]]),
        table([["Customers; as of today"], [], ["key", "see below"], HEADER, [""] * 10, ROWS[0], [], ROWS[1], [" "]]),
        table([HEADER, *(row + [""] for row in ROWS)]), table([HEADER + ["", ""], *ROWS]),
        table([["", *row, ""] for row in [HEADER, *ROWS]]),
        with_column("cents", "1,234,567", "(1,200)"), with_column("cents", "1.234.567,00", "1.200-"),
        with_column("cents", "1\u00a0234\u00a0567", "\u22121200.0"), with_column("cents", "1.234567E+06", "-1'200"),
        with_column("share", "1.234,5", "0,250"), with_column("share", "1.2345E+03", ".25"),
        with_column("isActive", "TRUE", "No"), with_column("isActive", "1", "FALSCH"),
        with_column("plan", "FREE", "Pay as you go"), with_column("address.zip", '="01234"', "99999"),
        with_column("joined", "2027-03-04 01:00 +0100", "25.1.2027 14:30:00 UTC"),
        "".join(OBJECTS), "\ufeff// note\r\n" + "\r\n".join(OBJECTS),
        "".join(OBJECTS).replace("1234567", '"1,234,567"').replace("fullName", "full_name")]]
    files += [(CLEAN.encode(encoding), []) for encoding in ["utf-8-sig", "utf-16"]]
    files += [(b"\xfe\xff" + CLEAN.encode("utf-16-be"), []), (CLEAN.encode("cp1252"), ["--encoding", "windows-1252"]),
              (with_column("joined", "04/03/2027", "25/01/2027 14:30"), UTC),
              (with_column("joined", "3/4/2027", "1/25/2027 2:30 PM"), UTC),
              (with_column("joined", "4 Mar 2027", "January 25, 2027 14:30"), UTC),
              (with_column("joined", "2027/03/04 1:00", "2027-01-25T15:30:00"), ["--time-zone", "Europe/Berlin"]),
              (with_column("joined", "1804118400", "1800887400"), ["--dates", "%s"]),
              (with_column("cents", "1234567", "-1,200"), ["--decimal", "point"]),
              (with_column("address.zip", "1234", "99999"), ["--pad", "address.zip=5"]),
              (with_column("plan", "", "payAsYouGo"), ["--default", "plan=Free"]),
              (with_column("age", "1", "2"), ["--ignore", "Age"]),
              (CLEAN.replace("key,fullName", "id,who"), ["--key", "id", "--map", "who=fullName"])]
    for content, flags in files:
        assert show(cluster, content, *flags) == CALLS, content
    assert list(show(cluster, CLEAN, "--key", "{address.city}/{key}!")) == ["Köln/ann!", "Oslo/bob!"]
    assert show(cluster, with_column("friend", "bob", "Twin/ann")) == {
        "ann": {**CALLS["ann"], "friend": "Twin/bob"}, "bob": {**CALLS["bob"], "friend": "Twin/ann"}}
    assert show(cluster, with_column("pause", "1:30:00", ""))["ann"] == {**CALLS["ann"], "pause": "5400s"}
    assert show(cluster, CLEAN.replace("Oslo", '5" x'))["bob"] == {
        **CALLS["bob"], "address": {"zip": "99999", "city": '5" x'}}


def test_refused_files(cluster: Cluster) -> None:
    zips = table([HEADER, *([f"k{zip}", *ROWS[0][1:8], zip, "x"] for zip in ["1234", "20095", "80331"])])
    files: list[tuple[str | bytes, str]] = [
        ("", "is empty"), (b"PK\x03\x04 and so on", "is a workbook (.xlsx"), (CLEAN.encode("utf-16-le"), "utf-16le"),
        (CLEAN.encode("cp1252"), "as line 2 shows"), (CLEAN.encode("utf-16")[:-1], "is not valid UTF-16LE in line 4"),
        (json.dumps([CALLS]), "jq -c '.[]'"), (json.dumps(CALLS, indent=1), "jq -c ."),
        (CLEAN.replace("cents", "cnets"),
         '"cnets" (the nearest is cents): add --map COLUMN=PARAMETER, or --ignore cnets'),
        (CLEAN.replace("key", "id"), 'no column "key" for the actors\' keys'), (table(ROWS), "--key COLUMN"),
        (table([row[:-1] for row in [HEADER, *ROWS]]), "no column for twin.address.city"),
        (with_column("Cents", "1", "2"), "both stand for twin.cents"),
        (with_column("address", "{}", "{}"), "for all of"),
        ("".join(OBJECTS).replace("cents", "cent"), "the nearest is cents"),
        (with_column("share", "1.234", "7"),
         '"1.234" in line 2 has two meanings, and no other cell decides: add --decimal'),
        (with_column("joined", "03/04/2027 0:00Z", "2027-01-01T00:00:00Z"), "--dates day-first"),
        (with_column("joined", "2027-03-04", "2027-03-05"), "has no offset from UTC: add --time-zone"),
        (table([HEADER, *([*ROWS[0][:3], share, *ROWS[0][4:]] for share in ["1.5", "1,5", "1,234"])]),
         '"1.5" in line 2 contradicts "1,5" in line 3'),
        (zips, "--pad 'address.zip=5'"), (CLEAN + "x" * (9 << 20), "has a line of more than"),
        (CLEAN + 'a","b\n' * 100_000, "too many quotes that are not closed")]
    for content, cause in files:
        assert not show(cluster, content, code=1, says=cause)
    show(cluster, zips, "--as-is", "address.zip")
    show(cluster, CLEAN, "--default", "plan=gold", code=1, says="expected one of free, payAsYouGo")
    show(cluster, CLEAN, "--key", "{a", code=2, says="--key")
    cluster.run("import", "/dev/null", "Twin", "put", code=1, says="is not a regular file")
    cluster.run("import", "in.txt", "Twin", "get", code=1, says="expected one of put")


def test_a_bad_row_loses_no_other(cluster: Cluster) -> None:
    first = table([ROWS[0]])
    cells = [("cents", "1.2E+11", "expected all digits"), ("cents", "12.5", "expected a whole number"),
             ("cents", "", "it is empty"), ("cents", "9" * 20, "to 9223372036854775807"), ("share", "5 kg", "a number"),
             ("share", "1,2,3", "a number"), ("isActive", "maybe", "true or false"), ("plan", "1", "one of free"),
             ("joined", "31/02/2027", "a date that exists"), ("joined", "46085", "let the spreadsheet show dates"),
             ("joined", "2027-10-31 02:30", "skips or repeats"), ("tags", '[],"cents":5', "expected JSON"),
             ("tags", "[1]", "expected a string"), ("fullName", "#N/A", "a spreadsheet's error"),
             ("key", "1.2E+11", "--as-is key"), ("key", "17.0", "written with a point"), ("key", "", "it is empty"),
             ("key", "ann\u00a0", "with a blank"), ("key", "..", "cannot use the key"), ("key", "k" * 2000, "at most")]
    rows = [(table([[cell if name == column else old for name, old in zip(HEADER, ROWS[0])]]), cause)
            for column, cell, cause in cells]
    rows += [('eve,"open,1\n', "a quote is not closed"), ("eve,1\n", "expected 10 cells, got 2"),
             (first.replace("1234.5", "1234,5"), "needs quotes"), (table([HEADER]), "it repeats the header"),
             (first.replace("ann", "Total:"), "seems to be a total")]
    good = [table([[f"k{i}", *ROWS[1][1:]]]) for i in range(len(rows))]  # Each has two lines.
    cluster.write("bad.csv", table([HEADER]) + "".join(one + bad for one, (bad, _) in zip(good, rows)))
    command = ["import", "bad.csv", "Twin", "put", "--time-zone", "Europe/Berlin"]
    said = cluster.run(*command, "--dry-run", code=3, says=f"would import {len(rows)} rows").splitlines()
    for i, (_, cause) in enumerate(rows):
        assert said[i].startswith(f"bad.csv:{3 * i + 4}: ") and cause in said[i], (cause, said[i])
    assert [path.name for path in cluster.folder.glob("bad*")] == ["bad.csv"]
    cluster.run("actors", "count", "Twin", says="0")

    cluster.run(*command, code=3, says=f"imported {len(rows)} rows; {len(rows)} rows rejected")
    assert json.loads(cluster.run("state", "Twin/k21")) == CALLS["bob"]
    rejected = cluster.read("bad.Twin-put.rejected.csv").splitlines(keepends=True)[1:]
    assert len(rejected) == len(rows)
    for i, (row, _) in enumerate(rows):
        assert rejected[i].startswith(f'"line {3 * i + 4}: ') and rejected[i].endswith('",' + row), rejected[i]

    assert "hunter" not in cluster.run("import", cluster.write("in.txt", with_column("pin", "hunter", "1")), "Twin",
                                       "put", "--dry-run", code=3)
    mixed = CLEAN.encode() + first.replace("ann", "eve").encode("cp1252")
    assert show(cluster, mixed, code=3, says="in.txt:5: it is not UTF-8") == CALLS

    lines = [OBJECTS[0], "{oops\n", "5\n", OBJECTS[0].replace("{", '{"age": 1, ', 1), OBJECTS[1]]
    cluster.run("import", cluster.write("bad.jsonl", "".join(lines)), "Twin", "put", code=3, says="3 rows rejected")
    fixed = cluster.read("bad.Twin-put.rejected.jsonl").replace('{"age": 1, "key": "ann"', '{"key": "eve"')
    cluster.run("import", cluster.write("bad.Twin-put.rejected.jsonl", fixed), "Twin", "put", code=3,
                says="imported 1 row; 2 rows rejected")
    assert json.loads(cluster.run("state", "Twin/eve")) == CALLS["ann"]


def test_the_output_of_sql_imports_again(cluster: Cluster) -> None:
    states = {"sql/=a?b#%": {**CALLS["ann"], "fullName": " =1+1", "note": "", "pause": "-5.100s", "friend": "Twin/ann"},
              "sql/b": {**CALLS["bob"], "fullName": "a\r\nb", "share": 1e-9, "serial": str(2**64 - 1)}}
    for key, state in states.items():
        cluster.run("call", f"Twin/{key}", "put", json.dumps({"twin": {**state, "pin": 1}}))
    cluster.write("sql.csv", cluster.sql("--csv", "select * from Twin where key like 'sql/%'"))
    command = ["import", "sql.csv", "Twin", "put", *UTC]
    cluster.run(*command, "--dry-run", code=3, says="--duration-unit s")
    command += ["--duration-unit", "s"]
    cluster.run(*command, "--dry-run", code=3, says='column "pin"')
    cluster.run(*command, "--ignore", "pin", "--key", "copy/{key}", says="imported 2 rows")
    for key, state in states.items():
        assert json.loads(cluster.run("state", f"Twin/copy/{key}")) == state


with started(sys.argv[1], sys.argv[2], 1, "--shards", "4", "--profile", "ci") as one_node:
    run_tests(one_node, test_the_same_calls, test_refused_files, test_a_bad_row_loses_no_other,
              test_the_output_of_sql_imports_again)
