"""The public names of a Keystone version, one per line.

The API and the command lines come from the programs. Error codes, metrics and webhook fields come from the manual; other tests compare the
first two with the code.
"""

import json
import re
from collections.abc import Iterator
from pathlib import Path
from typing import Any

from processes import run

Schema = dict[str, Any]
# Lines with this prefix restrict clients: they may disappear, but an existing request may not gain one.
REQUIRED = "required "


def fields(at: str, schema: Schema) -> Iterator[str]:
    if "$ref" in schema:
        yield f"{at}: {schema['$ref'].split('/')[-1]}"
    types = schema.get("type", [])
    for kind in [types] if isinstance(types, str) else types:
        yield from [] if kind == "null" else [f"{at}: {kind}"]
    for value in schema.get("enum", []):
        yield f"{at} = {value}"
    for name, child in schema.get("properties", {}).items():
        yield from list(fields(f"{at}.{name}", child)) or [f"{at}.{name}"]
    if schema.get("items"):
        yield from fields(f"{at}[]", schema["items"])
    for part in schema.get("allOf", []) + schema.get("oneOf", []):
        yield from fields(at, part)


def operation(route: str, description: Schema, schemas: dict[str, Schema]) -> Iterator[str]:
    yield f"route {route}"
    for parameter in description.get("parameters", []):
        if parameter["in"] != "path":
            yield f"parameter {route} {parameter['name']}"
            yield from [f"{REQUIRED}{route} {parameter['name']}"] if parameter.get("required") else []
    for content in description.get("requestBody", {}).get("content", {}).values():
        body = content.get("schema", {})
        body = schemas.get(body.get("$ref", "").split("/")[-1], body)
        yield from fields(f"request {route}", body)
        for name in body.get("required", []):
            yield f"{REQUIRED}{route} {name}"
    for status, response in description["responses"].items():
        for content in response.get("content", {}).values() if status.startswith("2") else []:
            yield from fields(f"response {route} {status}", content.get("schema", {}))


def api(programs: Path) -> Iterator[str]:
    document = json.loads(run(programs / "control-api", "openapi"))
    schemas = document["components"]["schemas"]
    for name, schema in schemas.items():
        yield from fields(f"field {name}", schema)
    for path, methods in document["paths"].items():
        for method, description in methods.items():
            yield from operation(f"{method.upper()} {path}", description, schemas)


def commands(program: Path, *words: str) -> Iterator[str]:
    name = " ".join(["command", program.name, *words])
    yield name
    usage = run(program, *words, "-h")
    for flags in re.findall(r"^ +(?:(-\w), )?(--[\w-]+)", usage, re.MULTILINE):
        yield from (f"{name} {flag}" for flag in flags if flag not in ("", "-h", "--help"))
    for subcommand in re.findall(r"^  ([a-z][\w-]*)", usage.partition("Commands:\n")[2].partition("\n\n")[0], re.MULTILINE):
        if subcommand != "help":
            yield from commands(program, *words, subcommand)


def rows(page: Path) -> Iterator[tuple[str, list[str]]]:
    """The cells of each table row that quotes a name, with the heading of its section."""
    section = ""
    for line in page.read_text().splitlines():
        if line.startswith("## "):
            section = line[3:]
        elif line.startswith("| ") and "`" in line:
            yield section, line.strip("| ").split(" | ")


def quoted(text: str) -> list[str]:
    return re.findall(r"`([^`]+)`", text)


def manual(docs: Path) -> Iterator[str]:
    for _, cells in rows(docs / "rights.md"):
        yield f"route {cells[0]} {cells[1].strip('`')}"
    for service, cells in rows(docs / "errors.md"):
        yield f"error {service} {cells[0].strip('`')} {cells[1]}"
    for _, cells in rows(docs / "metrics.md"):
        if cells[1] in ("counter", "gauge", "histogram"):
            yield from (f"metric {cells[0].strip('`')} {detail}" for detail in [cells[1], *quoted(cells[2])])
    for section, cells in rows(docs / "webhooks.md"):
        if section == "Events":
            yield from (f"webhook {cells[0].strip('`')} {field}" for field in quoted(cells[-1]))


def settings(checkout: Path) -> Iterator[str]:
    """Documented settings that the code still names outside its tests."""
    files = [file for crate in ("kit", "control", "edge", "supervisor", "cli") for file in (checkout / crate / "src").rglob("*.rs")]
    # `keystone up` sets the services' settings, which does not show that they are read.
    readers = [file for file in files if file.relative_to(checkout).parts[0] not in ("supervisor", "cli") or file.name == "config.rs"]
    code = "".join(file.read_text().partition("#[cfg(test)]")[0] for file in readers if file.name not in ("tests.rs", "catalog.rs"))
    documented = re.findall(r"`([A-Z][A-Z0-9_]+)`", (checkout / "docs/config.md").read_text())
    yield from (f"setting {name}" for name in documented if f'"{name}"' in code)


def exports(package: Path) -> Iterator[str]:
    """What keystone-rtc exports, and the members of its exported interfaces."""
    code = "".join(file.read_text() for file in package.glob("*.ts"))
    for names in re.findall(r"^export (?:type )?\{([^}]*)\}", (package / "index.ts").read_text(), re.MULTILINE):
        for name in re.findall(r"(\w+)\s*(?:,|$)", names):
            yield f"export {name}"
            for body in re.findall(rf"^export (?:interface|type) {name}\b[^\n]*\{{\n(.*?)^\}}", code, re.MULTILINE | re.DOTALL):
                yield from (f"export {name}.{member}" for member in re.findall(r"^  (?:readonly )?(\w+)", body, re.MULTILINE))


def player(checkout: Path) -> Iterator[str]:
    """The interface of <keystone-player> from its code, and the iframe's from the manual."""
    source = checkout / "web/src"
    element, events = ((source / "element" / name).read_text() for name in ("element.tsx", "events.ts"))

    def strings(declaration: str, code: str) -> list[str]:
        return re.findall(r'"([\w-]+)"', "".join(re.findall(rf"(?:{declaration}) = \[(.*?)\]", code, re.DOTALL)))

    yield from (f"element attribute {name}" for name in strings("_ATTRIBUTES|observedAttributes", element))
    for accessor, name in re.findall(r"^  (?:async )?(?:(get|set) )?(\w+)\(", element, re.MULTILINE):
        if name != "constructor" and not name.endswith("Callback"):
            yield f"element {accessor or 'method'} {name}"
    derived = re.findall(r"^    (\w+):", events.partition("function eventsBetween")[2], re.MULTILINE)
    yield from (f"element event {name}" for name in strings("FORWARDED", events) + derived)
    for file in source.rglob("*.css"):
        yield from (f"element style {name}" for name in re.findall(r"--keystone-[\w-]+", file.read_text()))
    for name, union in re.findall(r"^export type (\w+) =([^;{]*);", (checkout / "web/rtc/src/element.ts").read_text(), re.MULTILINE):
        yield from (f"element {name} = {value}" for value in re.findall(r'"([\w-]+)"', union))
    for section, cells in rows(checkout / "docs/player.md"):
        if section == "Embed":
            yield from (f"iframe {name}" for name in quoted(cells[0]) if name != "type")
            yield from (f"iframe {cells[0].strip('`')} {field}" for field in quoted("".join(cells[2:])))


def chart_values(chart: Path) -> Iterator[str]:
    """The keys of values.yaml, without annotations. Helm checks that file against the chart's schema."""
    path: list[str] = []
    for indent, key in re.findall(r"^( *)(\w+):", (chart / "values.yaml").read_text(), re.MULTILINE):
        path[len(indent) // 2 :] = [key]
        yield f"chart {'.'.join(path)}"


def surface(checkout: Path, programs: Path) -> set[str]:
    lines = {*api(programs), *manual(checkout / "docs"), *settings(checkout), *exports(checkout / "web/rtc/src")}
    lines.update(player(checkout), chart_values(checkout / "deploy/helm/keystone"))
    for program in ("keystone", "control-api", "edge-gateway"):
        lines.update(commands(programs / program))
    return lines


def announced(changelog: str, release: str) -> set[str]:
    """What the upgrade steps of the versions after `release` have in backticks, without a setting's value or a metric's labels."""
    later, heading, _ = changelog.partition(f"\n## {release}")
    assert heading, f"the changelog has no version {release}"
    steps = "".join(re.findall(r"^### Upgrade steps\n(.*?)(?=^#{2,3} |\Z)", later, re.MULTILINE | re.DOTALL))
    return {re.sub(r"(?<=\w)[={].*", "", name) for name in quoted(steps)}


def scopes(line: str) -> list[str]:
    """The name in a line, after the names that contain it: `field A.b: string` has `field`, `field A` and `field A.b`."""
    name = line.partition(": ")[0]
    return [name[: part.end()] for part in re.finditer(r"[^ .\[\]]+", name)]


def is_announced(line: str, remaining: set[str], names: set[str]) -> bool:
    """Whether one of `names` is the line's own, or that of a command, route or object around it that is gone too."""
    *outer, own = scopes(line)
    gone = [own, *(scope for scope in outer if scope not in remaining)]
    # The manual also names metrics without their prefix.
    return any(scope.endswith((f" {name}", f".{name}", f"metric keystone_{name}")) for scope in gone for name in names)


def breaks(released: set[str], current: set[str], names: set[str]) -> list[str]:
    """What a client of the release would miss in the current version, unless the upgrade steps have it among their `names`."""
    remaining = {scope for line in current for scope in scopes(line)}
    missing = [line for line in released - current if not line.startswith(REQUIRED)]
    removed = [f"removed: {line}" for line in missing if not is_announced(line, remaining, names)]
    demands = [line for line in current - released if line.startswith(REQUIRED)]
    return sorted(removed + [f"newly {line}" for line in demands if " ".join(["route", *line.split()[1:3]]) in released])
