"""Reads the deployments' configuration, the scripts and the workflows with the tools that read them for real."""

import os
import re
import subprocess

import pytest

from harness.environment import ROOT, SRS
from harness.tools import VENV, needs
from processes import run

COMPOSE_SCHEMA = ["check-jsonschema", "--builtin-schema", "vendor.compose-spec"]
CADDY_VALIDATE = ["caddy", "validate", "--adapter", "caddyfile", "--config"]
KUSTOMIZATIONS = ["base", *sorted(f"overlays/{folder.name}" for folder in ROOT.glob("deploy/k8s/overlays/*"))]


@pytest.fixture(autouse=True)
def in_the_checkout(monkeypatch):
    monkeypatch.chdir(ROOT)
    monkeypatch.setenv("PATH", str(VENV), prepend=os.pathsep)


def test_generated_files_match_their_templates():
    run("python", "scripts/generate-deploy.py", "--check")


def test_dockerfiles():
    run("hadolint", "Dockerfile.app", "Dockerfile.all", "web/Dockerfile")


def test_build_context():
    run("python", "deploy/checks/context.py")


def check_compose(folder, *files):
    """Returns the rendered project."""
    rendered = run("python", "deploy/checks/compose.py", "render", *files)
    (folder / "compose.json").write_text(rendered)
    run(*COMPOSE_SCHEMA, folder / "compose.json")
    run("python", "deploy/checks/compose.py", "check", *files)
    return rendered


@pytest.mark.parametrize("names", ["option-a", "option-a+observe", "option-a+rtmps", "cluster"])
def test_compose(names, tmp_path):
    check_compose(tmp_path, *(f"deploy/docker-compose.{name}.yml" for name in names.split("+")))


@pytest.mark.parametrize("name", ["dev", "turn"])
def test_compose_schema(name):
    run(*COMPOSE_SCHEMA, f"deploy/docker-compose.{name}.yml")


@pytest.mark.parametrize("name", ["option-a", "cluster"])
def test_compose_of_a_release_uses_its_images(name, tmp_path):
    run("scripts/bundle.sh", "example.com/acme", tmp_path)
    [bundle] = tmp_path.glob("keystone-deploy_*.tar.gz")
    run("tar", "-C", tmp_path, "-xzf", bundle)
    rendered = check_compose(tmp_path, tmp_path / f"keystone/deploy/docker-compose.{name}.yml")
    assert not re.search('"build"|keystone-(app|web)', rendered)
    for image in ["app", "web"]:
        assert re.search(f"example.com/acme/{image}:[0-9]", rendered)


def test_example_settings_of_compose():
    run("python", "deploy/checks/compose.py", "variables")


@pytest.mark.parametrize("site", [":80", "keystone.example.com"])
def test_caddyfile_of_compose(site):
    run(*CADDY_VALIDATE, "deploy/Caddyfile.option-a", env={"KEYSTONE_SITE": site, "CONTROLS": "a:8081 b:8081"})


def test_caddyfile_of_compose_routes_requests():
    run("python", "deploy/checks/front.py")


@pytest.mark.parametrize("arguments", [[], ["hooks"]], ids=["vm", "media-node"])
def test_caddyfile_of_a_machine(arguments, tmp_path):
    (tmp_path / "Caddyfile").write_text(run("deploy/systemd/caddyfile.sh", *arguments))
    run(*CADDY_VALIDATE, tmp_path / "Caddyfile")


@needs("nginx")
def test_nginx_configuration_of_the_web_ui(tmp_path):
    site = (ROOT / "web/nginx.conf").read_text().replace("/usr/share/nginx/html", str(tmp_path))
    site = site.replace("listen 8080;", "listen 127.0.0.1:65080;").replace("listen [::]:8080;", "")
    paths = " ".join(f"{kind}_temp_path {kind};" for kind in ["client_body", "proxy", "fastcgi", "uwsgi", "scgi"])
    (tmp_path / "nginx.conf").write_text(f"pid pid; error_log stderr; events {{}} http {{ access_log off; {paths}\n{site} }}")
    run("nginx", "-t", "-q", "-p", tmp_path, "-c", tmp_path / "nginx.conf")


@pytest.mark.srs
def test_srs_configuration():
    # An SRS built with the address sanitizer reports leaks at exit and then looks as if it had failed.
    run(SRS, "-t", "-c", ROOT / "deploy/srs.conf.container", env={"ASAN_OPTIONS": "detect_leaks=0"})


@pytest.mark.parametrize("folder", KUSTOMIZATIONS)
def test_kubernetes_manifests(folder, tmp_path):
    (tmp_path / "k8s.yaml").write_text(run("kubectl", "kustomize", f"deploy/k8s/{folder}"))
    run("python", "deploy/checks/k8s.py", tmp_path / "k8s.yaml")


@needs("promtool")
def test_alert_rules():
    run("promtool", "check", "rules", "deploy/prometheus/rules.yml")


@needs("promtool")
def test_alerts_fire_only_when_they_should():
    run("promtool", "test", "rules", "deploy/prometheus/rules.test.yml")


@needs("promtool")
def test_prometheus_configuration():
    run("promtool", "check", "config", "--syntax-only", "deploy/prometheus/prometheus.yml")


def test_dashboards_alerts_and_runbooks_agree():
    run("python", "deploy/checks/watching.py")


@needs("systemd-analyze")
def test_systemd_units():
    units = sorted(ROOT.glob("deploy/systemd/*.service"))
    verified = subprocess.run(["systemd-analyze", "verify", "--man=no", *units], capture_output=True, text=True, check=False)
    # The programs are not installed here.
    assert [line for line in verified.stderr.splitlines() if line and "is not executable: No such file" not in line] == []


@needs("shellcheck")
def test_shell_scripts():
    scripts = run("git", "ls-files", "*.sh", ".ci/run", "tests/clients/setup", "scripts/debian/p*rm", "scripts/debian/p*inst").split()
    run("shellcheck", "--severity=warning", *scripts)


def test_whatever_is_installed_is_pinned():
    """By a lock file with hashes, or by a version whose own lock file counts. Otherwise a new version of a package can break everything."""
    files = ["*.sh", "*Dockerfile*", ".ci", ".github", "Makefile", "tests/clients/setup"]
    installs = run("git", "grep", "-nE", r"\b(pip|npm|cargo)\b.*\binstall\b|\bnpx ", "--", *files).splitlines()
    assert [line for line in installs if not re.search("--require-hashes|--locked .*@", line)] == []


def test_workflows_match_their_schema():
    run("check-jsonschema", "--builtin-schema", "vendor.github-workflows", *ROOT.glob(".github/workflows/*.yml"))


def test_dependabot_matches_its_schema():
    run("check-jsonschema", "--builtin-schema", "vendor.dependabot", ".github/dependabot.yml")


def test_workflows_pass_zizmor():
    run("zizmor", "--offline", "--no-progress", "--quiet", ".github/workflows")


def test_workflows_pass_actionlint():
    run("node", "deploy/checks/actionlint.mjs")
