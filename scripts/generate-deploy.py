#!/usr/bin/env python3
"""Writes the Caddyfiles and the two main Compose files of deploy/ from scripts/templates/.

Operators copy these files one by one, so each is complete and includes no other.
Run it with .keystone/venv/bin/python, which has Jinja.
"""

import argparse
import difflib
import sys
from dataclasses import dataclass
from pathlib import Path

import jinja2

REPOSITORY = Path(__file__).resolve().parent.parent
TEMPLATES = "scripts/templates"


@dataclass(frozen=True)
class Output:
    path: str
    template: str
    variables: dict[str, bool]


OUTPUTS = [
    Output("deploy/Caddyfile.local", "Caddyfile.j2", {"local": True, "chart": False}),
    Output("deploy/Caddyfile.option-a", "Caddyfile.j2", {"local": False, "chart": False}),
    Output("deploy/helm/keystone/files/Caddyfile", "Caddyfile.j2", {"local": False, "chart": True}),
    Output("deploy/docker-compose.option-a.yml", "compose.yml.j2", {"cluster": False}),
    Output("deploy/docker-compose.cluster.yml", "compose.yml.j2", {"cluster": True}),
]


def render(output: Output) -> str:
    environment = jinja2.Environment(
        loader=jinja2.FileSystemLoader(REPOSITORY / TEMPLATES),
        undefined=jinja2.StrictUndefined,
        trim_blocks=True,
        lstrip_blocks=True,
        keep_trailing_newline=True,
    )
    header = f"# Generated from {TEMPLATES}/{output.template} by scripts/generate-deploy.py. An installation may edit its copy.\n#\n"
    return header + environment.get_template(output.template).render(output.variables)


def difference(output: Output) -> str:
    """What writing the file would change, as a unified diff."""
    actual = (REPOSITORY / output.path).read_text(encoding="utf-8").splitlines(keepends=True)
    expected = render(output).splitlines(keepends=True)
    return "".join(difflib.unified_diff(actual, expected, output.path, f"{TEMPLATES}/{output.template}"))


def main() -> None:
    parser = argparse.ArgumentParser(description=__doc__)
    parser.add_argument("--check", action="store_true", help="write nothing, and fail if a file differs from its template")
    if parser.parse_args().check:
        differences = "".join(difference(output) for output in OUTPUTS)
        if differences:
            sys.exit(f"{differences}Make the change in {TEMPLATES}/, and run: .keystone/venv/bin/python scripts/generate-deploy.py")
        return
    for output in OUTPUTS:
        (REPOSITORY / output.path).write_text(render(output), encoding="utf-8")


if __name__ == "__main__":
    main()
