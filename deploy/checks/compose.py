#!/usr/bin/env python3
"""Renders a Compose file as `docker compose config` would, as JSON, and checks what its schema cannot say.

    compose.py render FILE [OVERRIDE...]      the merged, interpolated model on standard output
    compose.py check FILE [OVERRIDE...]       what must hold of it; one line a fault, exit 1 if there is one
    compose.py variables                      .env.example against docs/config.md and the Compose files

Names are filled in from deploy/.env.example with a value for everything that is required.
"""
import ipaddress
import json
import pathlib
import re
import sys

import yaml

DEPLOY = pathlib.Path(__file__).resolve().parent.parent
# Ports that nobody outside may reach: SRS's API and HTTP, control-api, the stores, Caddy's inner two.
PRIVATE = {1985, 8080, 8081, 9972, 5432, 6379, 8880, 8881}
REQUIRED = ["POSTGRES_PASSWORD", "REDIS_PASSWORD", "JWT_SECRET", "SRS_NODE_SECRET", "SRS_NODE_SECRET_1", "SRS_NODE_SECRET_2", "GRAFANA_PASSWORD"]


class Override(list):
    """A list that replaces instead of being added to (`!override`)."""


class Loader(yaml.SafeLoader):
    pass


Loader.add_constructor("!override", lambda loader, node: Override(loader.construct_sequence(node, deep=True)))


def interpolate(text, env, path=""):
    """${NAME}, ${NAME:-word}, ${NAME:+word}, ${NAME:?why}, nested; $$ is a dollar."""
    out, i = [], 0
    while i < len(text):
        if text.startswith("$$", i):
            out.append("$")
            i += 2
        elif text.startswith("${", i):
            depth, j = 1, i + 2
            while depth:
                if j >= len(text):
                    sys.exit(f"{path}: unclosed brace in {text!r}")
                depth += {"{": 1, "}": -1}.get(text[j], 0)
                j += 1
            name, mode, word = re.fullmatch(r"([A-Z_0-9]+)(?::([-+?])(.*))?", text[i + 2 : j - 1], re.S).groups()
            value = env.get(name, "")
            if mode == "-" and not value:
                value = interpolate(word, env, path)
            elif mode == "+":
                value = interpolate(word, env, path) if value else ""
            elif mode == "?" and not value:
                sys.exit(f"{path}: {name}: {word}")
            out.append(value)
            i = j
        else:
            out.append(text[i])
            i += 1
    return "".join(out)


def fill(value, env, path=""):
    if isinstance(value, str):
        return interpolate(value, env, path)
    if isinstance(value, dict):
        return {key: fill(item, env, f"{path}.{key}") for key, item in value.items()}
    if isinstance(value, list):
        return type(value)(fill(item, env, path) for item in value)
    return value


def merge(base, over):
    if isinstance(base, dict) and isinstance(over, dict):
        return {key: merge(base[key], over[key]) if key in base and key in over else over.get(key, base.get(key)) for key in {**base, **over}}
    if isinstance(over, Override):
        return list(over)
    if isinstance(base, list) and isinstance(over, list):
        return base + over
    return over


def example():
    """Every name of .env.example with its value; `#NAME=` lines are names with a default."""
    names = {}
    for line in (DEPLOY / ".env.example").read_text().splitlines():
        if found := re.fullmatch(r"(#?)([A-Z][A-Z0-9_]+)=(.*)", line):
            names[found[2]] = "" if found[1] else found[3]
    return names


def model(files, **settings):
    env = {**example(), **{name: name.lower() * 3 for name in REQUIRED}, **settings}
    merged = {}
    for file in files:
        merged = merge(merged, yaml.load(pathlib.Path(file).read_text(), Loader))
    merged = {key: value for key, value in merged.items() if not key.startswith("x-")}
    return fill(merged, env)


def published(service):
    for port in service.get("ports", []):
        outside, inside = port.rsplit(":", 1)
        number, _, kind = inside.partition("/")
        yield int(outside.rsplit(":", 1)[-1]), int(number), kind or "tcp"


def check(files):
    whole, faults = model(files), []
    fault = faults.append
    network = whole["networks"]["keystone"]
    ipv4, *ipv6 = network["ipam"]["config"]
    subnet, drawn = ipaddress.ip_network(ipv4["subnet"]), ipaddress.ip_network(ipv4["ip_range"])
    # Without IPv6 of its own the network shows every client that came by IPv6 as its gateway: one private address for all of them.
    if not network.get("enable_ipv6") or not ipv6:
        fault("the network has no IPv6")
    gateway = ipaddress.ip_address(ipv4.get("gateway", drawn[0]))
    if gateway in drawn:
        fault(f"the network's gateway is {gateway}, one of the addresses that containers are given")
    seen, fixed = {}, {}
    for name, service in whole["services"].items():
        one_off = "profiles" in service
        for field in ["image", "security_opt", "restart", "logging"]:
            if field not in service:
                fault(f"{name}: no {field}")
        if not one_off and "memory" not in service.get("deploy", {}).get("resources", {}).get("limits", {}):
            fault(f"{name}: no memory limit")
        if not one_off and name != "web" and "healthcheck" not in service:
            fault(f"{name}: no healthcheck")
        if not re.match(r"[1-9]\d*:", service.get("user", "")):
            fault(f"{name}: runs as root, or as whoever the image says")
        if service.get("cap_drop") != ["ALL"] or not set(service.get("cap_add", [])) <= {"NET_BIND_SERVICE"}:
            fault(f"{name}: keeps capabilities")
        # Compose writes a configuration's `content` into the container itself.
        if not service.get("read_only") and not any("content" in whole["configs"][c["source"]] for c in service.get("configs", [])):
            fault(f"{name}: writes to its image")
        for outside, inside, kind in published(service):
            if inside in PRIVATE and not (inside == 8082):
                fault(f"{name}: publishes {inside}")
            if (outside, kind) in seen:
                fault(f"{name}: port {outside}/{kind} is also {seen[outside, kind]}'s")
            seen[outside, kind] = name
        if isinstance(service["networks"], dict):
            address = ipaddress.ip_address(service["networks"]["keystone"]["ipv4_address"])
            if address not in subnet or address in drawn or address in fixed.values():
                fault(f"{name}: {address} is outside {subnet}, in {drawn}, or taken")
            fixed[name] = address
        environment = service.get("environment", {})
        for variable, value in environment.items():
            if variable.endswith("_LISTEN") and value.startswith("0.0.0.0") and "ports" in service:
                fault(f"{name}: {variable} takes nobody who comes by IPv6")
        if service.get("command") == ["edge-gateway"]:
            documented = re.findall(r"`((?:AWS|GOOGLE|AZURE)_\w*[A-Z])\b", (DEPLOY.parent / "docs/recordings.md").read_text())
            for variable in sorted(set(documented) - set(environment)):
                fault(f"{name}: does not receive {variable}, which docs/recordings.md names")
            if not any(environment["RECORDINGS_SPOOL"].startswith(volume.split(":")[1] + "/") for volume in service.get("volumes", [])):
                fault(f"{name}: RECORDINGS_SPOOL is not on a volume")
        if "EDGE_METRICS_FROM" in environment:
            readers = [ipaddress.ip_network(net) for net in environment["EDGE_METRICS_FROM"].split(",") if net]
            if not readers or any(gateway in net for net in readers):
                fault(f"{name}: whoever comes through the gateway may read its metrics")
        for variable, value in environment.items():
            if variable != "SRS_HEARTBEAT_URL" and "_HOOKS_ON_" not in variable:
                continue
            host = re.match(r"http://([0-9.]+):(\d+)/v1/hooks/", value)
            if not host or ipaddress.ip_address(host[1]) not in subnet:
                fault(f"{name}: {variable} is no numeric address on the network: {value}")
            elif f"/{environment['SRS_SERVER_ID']}/" not in value:
                fault(f"{name}: {variable} names another node")
        if "SRS_SERVER_ID" in environment:
            if sum("_ON_" in key for key in environment) != 6:
                fault(f"{name}: not all six hooks are set")
            if environment["SRS_DEVICE_IP"] != str(fixed.get(name)):
                fault(f"{name}: SRS_DEVICE_IP is not its own address")
            if environment["SRS_HEARTBEAT_DEVICE_ID"] != f"{environment['SRS_SERVER_ID']}@{fixed.get(name)}":
                fault(f"{name}: SRS_HEARTBEAT_DEVICE_ID is not ID@IP")
            if not re.fullmatch(r"ossrs/srs:v\d+\.\d+-r\d+", service["image"]):
                fault(f"{name}: the image is not pinned to a release of SRS")
            secret = environment["SRS_HEARTBEAT_URL"].rsplit("/", 1)[1]
            pair = f"{environment['SRS_SERVER_ID']}:{secret}"
            for other, controls in whole["services"].items():
                if pair not in controls.get("environment", {}).get("NODES_BOOTSTRAP", pair).split(","):
                    fault(f"{other}: NODES_BOOTSTRAP lacks {name} or has another secret")
    for name, service in whole["services"].items():
        for address in re.findall(r"http://([0-9.]+):", json.dumps(service.get("environment", {}))):
            if ipaddress.ip_address(address) not in fixed.values():
                fault(f"{name}: nobody has {address}")
    builders = [service["image"] for service in whole["services"].values() if "build" in service and "profiles" not in service]
    if len(set(builders)) < len(builders):
        fault("several services build one image, and Compose runs their builds in parallel")
    for name, service in whole["services"].items():
        if "REDIS_CA_FILE" in service.get("environment", {}) and "./files:/files:ro" not in service.get("volumes", []):
            fault(f"{name}: cannot read the certificates in deploy/files")
    wanted = {(80, "tcp"), (443, "tcp"), (1935, "tcp"), (8083, "tcp"), (8000, "udp"), (10080, "udp")}
    for port in wanted - set(seen):
        fault(f"nobody publishes {port[0]}/{port[1]}")
    secrets = [s["environment"]["SRS_HEARTBEAT_URL"].rsplit("/", 1)[1] for s in whole["services"].values() if "SRS_SERVER_ID" in s.get("environment", {})]
    if len(set(secrets)) < len(secrets):
        fault("two nodes share a secret")
    owner = seen.get((8000, "udp"), "")
    if not owner.startswith("edge"):
        fault(f"8000/udp is {owner}'s, and WebRTC ends at the edge")
    public = model(files, KEYSTONE_DOMAIN="media.example", PUBLIC_IP="203.0.113.7")["services"]
    everything = json.dumps(public)
    for word in ["https://media.example", "rtmp://media.example:1935", "srt://media.example:10080", '"KEYSTONE_SITE": "media.example"', "203.0.113.7"]:
        if word not in everything:
            fault(f"KEYSTONE_DOMAIN and PUBLIC_IP do not make {word}")
    local = json.dumps(model(files)["services"])
    if "https://" in local:
        fault("without KEYSTONE_DOMAIN there is an https address")
    return faults


def variables():
    names, faults = set(example()), []
    page = (DEPLOY.parent / "docs/config.md").read_text().split("\n## Command line")[0]
    documented = {name for row in page.splitlines() if row.startswith("| `") for name in re.findall(r"`([A-Z][A-Z0-9_]+)`", row.split("|")[1])}
    used = set()
    for file in DEPLOY.glob("docker-compose.*.yml"):
        if "dev" not in file.name:
            used |= set(re.findall(r"\$\{([A-Z0-9_]+)", file.read_text()))
    faults += [f".env.example lacks {name}, which docs/config.md has" for name in sorted(documented - names)]
    faults += [f".env.example lacks {name}, which a Compose file reads" for name in sorted(used - names)]
    option_a = (DEPLOY / "docker-compose.option-a.yml").read_text()
    cluster = (DEPLOY / "docker-compose.cluster.yml").read_text() + (DEPLOY / "docker-compose.observe.yml").read_text()
    faults += [f"docker-compose.option-a.yml never passes on {name}" for name in sorted(documented) if f"{name}:" not in option_a]
    faults += [f".env.example has {name}, which nobody reads" for name in sorted(names) if name not in option_a + cluster]
    examples = [".env.example", "systemd/control.env.example"]
    faults += [f"{name} leaves registration open" for name in examples if "REGISTRATION=closed" not in (DEPLOY / name).read_text().splitlines()]
    # A storage quota stops recordings, also those of administrators.
    faults += [f"{name} sets quotas although registration is closed" for name in examples if "\nQUOTA_" in (DEPLOY / name).read_text()]
    return faults


def main():
    command, *files = sys.argv[1:]
    if command == "render":
        json.dump(model(files), sys.stdout, indent=1)
        return
    faults = variables() if command == "variables" else check(files)
    print("\n".join(faults))
    sys.exit(1 if faults else 0)


main()
