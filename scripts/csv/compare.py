"""Compares imports of real CSV files with what Python's csv reads.

    compare.py --quinto PROGRAM --data-sets FOLDER [--out FILE]

The files are those below FOLDER, and some that LibreOffice writes in several locales and encodings.
Each goes through `quinto import` and through the code of the admin page. LibreOffice also opens
exports and saves them again, which must change no record.
"""
import argparse
import contextlib
import csv
import json
import pathlib
import subprocess
import tempfile
import time
from decimal import Decimal
from xml.sax.saxutils import escape

FILTER = "Text - txt - csv (StarCalc)"
UTF8 = 76  # LibreOffice's number for it
# locale, separator, decimal mark, LibreOffice's number of the encoding, its name, a word in it
LOCALES = [
    ("en-US", ",", ".", UTF8, "utf-8", "naïve 名前"),
    ("de-DE", ";", ",", 1, "windows-1252", "Köln 5 €"),
    ("ru-RU", "\t", ",", 34, "windows-1251", "Москва"),
    ("fr-FR", ",", ",", 65535, "utf-16", "cœur"),
]
PAGE = pathlib.Path(__file__).parent / "page.mjs"
RESULTS = """# CSV

`make soak ONLY=csv` writes this page. Each file is imported by `quinto import` and by the code of the
admin page. Both must have all the cells that Python's `csv` reads, and nothing else. {version} wrote
the first files, and opened and saved their exports. The others are data sets from packages.

| file | result |
| --- | --- |
"""
passed = []


def ok(file, what):
    passed.append(f"| {file.name} | {what} |\n")
    print(f"ok {file.name}: {what}", flush=True)


def run(*command):
    done = subprocess.run(list(map(str, command)), capture_output=True, encoding="utf-8")
    assert done.returncode == 0, f"{command}: {done.stdout[-1000:]} {done.stderr[-1000:]}"
    return done.stdout


def records(lines):
    found = [json.loads(line, parse_float=Decimal) for line in lines.split("\n") if line]
    return [{name: value for name, value in one.items() if name != "last_modified"} for one in found]


class Node:
    """A running node with empty collections."""

    def __init__(self, program, work, collections):
        (work / "q.ini").write_text("[app:main]\nkinto.userid_hmac_secret = only for this test\n")
        self.ask = lambda *args: run(program, *args, "--ini", work / "q.ini", "--data", work / "data")
        self.unused = [f"c{i}" for i in range(collections)]
        paths = ["/buckets/b"] + [f"/buckets/b/collections/{name}" for name in self.unused]
        items = [{"path": path, "last_modified": 1 + i, "data": {}} for i, path in enumerate(paths)]
        lines = [{"quinto_export": 1}, *items, {"end": True, "items": len(items)}]
        (work / "empty").write_text("".join(json.dumps(line) + "\n" for line in lines))
        self.ask("import", "--from", work / "empty")
        self.process = subprocess.Popen([program, "start", "-q", "--port", "0", "--ini", work / "q.ini", "--data", work / "data"],
                                        stdout=subprocess.DEVNULL)

    def __enter__(self):
        for _ in range(300):
            with contextlib.suppress(AssertionError):
                self.ask("health")
                break
            time.sleep(0.1)
        return self

    def __exit__(self, *_):
        self.process.terminate()
        self.process.wait()

    def take(self, file, *flags):
        """Imports a file into a new collection, and returns the stored records."""
        self.last = "b/" + self.unused.pop()
        self.ask("import", "--collection", self.last, "--from", file, *flags)
        return records(self.ask("export", "--collection", self.last))


def compare(node, file, separator=",", mark=".", encoding="utf-8"):
    """Returns the records of a file, once both imports have all its cells and nothing else."""
    with open(file, newline="", encoding=encoding) as f:
        rows = list(csv.DictReader(f, delimiter=separator))
    named = [] if encoding.startswith("utf") else [encoding]
    stored = node.take(file, *[f"--encoding={name}" for name in named])
    if "id" not in rows[0]:
        stored = [{name: value for name, value in one.items() if name != "id"} for one in stored]
    for record, on_page in zip(stored, records(run("node", PAGE, file, *named)), strict=True):
        assert record == on_page, (file, record, on_page)
    for row, record in zip(rows, stored, strict=True):
        cells = {name: cell for name, cell in row.items() if cell}
        assert cells.keys() == record.keys(), (file, row, record)
        for name, cell in cells.items():
            value = record[name]
            assert value == (cell if isinstance(value, str) else Decimal(cell.replace(mark, "."))), (file, row, record)
    ok(file, f"{len(rows)} rows in {encoding} are equal")
    return stored


def libreoffice(work, locale, file, separator, encoding, *flags):
    """Opens a file in LibreOffice, and returns the CSV file that it saves."""
    profile = work / locale / "user"
    profile.mkdir(parents=True, exist_ok=True)
    (profile / "registrymodifications.xcu").write_text(
        '<oor:items xmlns:oor="http://openoffice.org/2001/registry"><item oor:path="/org.openoffice.Setup/L10N">'
        f'<prop oor:name="ooSetupSystemLocale" oor:op="fuse"><value>{locale}</value></prop></item></oor:items>')
    run("soffice", f"-env:UserInstallation={profile.parent.as_uri()}", "--headless", *flags,
        "--convert-to", f"csv:{FILTER}:{ord(separator)},34,{encoding}", "--outdir", work / "saved", file)
    return work / "saved" / (file.stem + ".csv")


def spreadsheet(file, rows):
    def cell(value):
        if not isinstance(value, str):
            return f'<table:table-cell office:value-type="float" office:value="{value}"/>'
        lines = "".join(f"<text:p>{escape(line)}</text:p>" for line in value.split("\n"))
        return f'<table:table-cell office:value-type="string">{lines}</table:table-cell>'

    spaces = " ".join(f'xmlns:{name}="urn:oasis:names:tc:opendocument:xmlns:{name}:1.0"' for name in ("office", "table", "text"))
    body = "".join(f"<table:table-row>{''.join(map(cell, row))}</table:table-row>" for row in rows)
    file.write_text(
        f'<?xml version="1.0" encoding="UTF-8"?>\n<office:document {spaces} office:version="1.2" '
        'office:mimetype="application/vnd.oasis.opendocument.spreadsheet"><office:body><office:spreadsheet>'
        f"<table:table>{body}</table:table></office:spreadsheet></office:body></office:document>", encoding="utf-8")
    return file


def main():
    flags = argparse.ArgumentParser(description=__doc__)
    flags.add_argument("--quinto", required=True)
    flags.add_argument("--data-sets", required=True, type=pathlib.Path)
    flags.add_argument("--out", type=pathlib.Path)
    args = flags.parse_args()
    sets = sorted(args.data_sets.rglob("*.csv"))
    assert len(sets) >= 10, sets
    with tempfile.TemporaryDirectory() as folder, Node(args.quinto, work := pathlib.Path(folder), len(sets) + 2 * len(LOCALES)) as node:
        for locale, separator, mark, number, encoding, word in LOCALES:
            head = ["id", word, "Price, incl. VAT", "No.", "zip", "phone"]
            rows = [["a", word, Decimal("1234.5"), 7, "01234", "+15550100"],
                    ["b", 'a "b"; c,\nd', Decimal("-0.125"), -8, "10001", "=1+1"]]
            file = libreoffice(work, locale, spreadsheet(work / f"{locale}.fods", [head, *rows]), separator, number)
            assert f"1234{mark}5" in file.read_text(encoding), f"LibreOffice did not use {locale}"
            stored = compare(node, file, separator, mark, encoding)
            assert stored == [dict(zip(head, row)) for row in rows], stored
            export, sign = work / f"export-{locale}.csv", ";" if mark == "," else ","
            node.ask("export", "--collection", node.last, "--separator", sign, "--to", export)
            saved = libreoffice(work, locale, export, sign, UTF8, f"--infilter={FILTER}:{ord(sign)},34,{UTF8}")
            assert node.take(saved) == stored, saved.read_text("utf-8")
            ok(export, "opened and saved, with the same records")
        for file in sets:
            compare(node, file)
    if args.out:
        args.out.write_text(RESULTS.format(version=" ".join(run("soffice", "--version").split()[:2])) + "".join(passed))


if __name__ == "__main__":
    main()
