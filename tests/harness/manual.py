"""Reads commands from the manual, so that tests run exactly what a reader would."""

import re

from harness.environment import ROOT


def read(page: str) -> str:
    return (ROOT / "docs" / page).read_text()


def section(page: str, heading: str | None = None) -> str:
    """The text from a heading to the next one. Without a heading, the text below the page's title."""
    for part in re.split(r"^#{2,} ", read(page), flags=re.MULTILINE):
        title, _, body = part.partition("\n")
        if title == heading or heading is None:
            return body
    raise LookupError(f"{page} has no heading {heading!r}")


def blocks(text: str, language: str = "sh") -> list[str]:
    return re.findall(rf"^```{language}\n(.*?)^```", text, re.MULTILINE | re.DOTALL)


def spans(text: str) -> list[str]:
    return re.findall(r"(?<!`)`([^`\n]+)`", text)


def span(text: str, start: str) -> str:
    """The one inline command that begins with `start`."""
    [found] = {command for command in spans(text) if command.startswith(start)}
    return found


def row(text: str, label: str) -> list[str]:
    """The inline code of the one table row whose first cell begins with `label`."""
    [found] = [line for line in text.splitlines() if line.startswith("|") and line.lstrip("| [").startswith(label)]
    return spans(found)


def fill(text: str, **values: object) -> str:
    """Replaces placeholders such as HOST."""
    return re.sub(rf"\b({'|'.join(values)})\b", lambda found: str(values[found[1]]), text)
