"""Runs examples/captions with openai/whisper-tiny against a scripted edge. Needs ffmpeg with libflite."""

import json
import os
import subprocess
import tempfile
import threading
import unittest
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer
from pathlib import Path

import pytest

from harness.environment import ROOT

pytestmark = pytest.mark.release

WORKER = ROOT / "examples/captions/run.sh"
MODEL = "openai/whisper-tiny"
CREDENTIALS = {"KEYSTONE_STREAM_KEY": "sk_secret", "KEYSTONE_PLAY_TOKEN": "play.secret"}
REVOKED = (401, "token-invalid")
# The first run installs packages and downloads the model.
TIMEOUT_S = 600


def flv(*sources):
    """Each source is followed by a pause."""
    graph = "".join(f"{source},aresample=16000,apad=pad_dur=1[a{n}];" for n, source in enumerate(sources))
    graph += "".join(f"[a{n}]" for n in range(len(sources))) + f"concat=n={len(sources)}:v=0:a=1;color=d=1"
    return subprocess.check_output(["ffmpeg", "-v", "error", "-filter_complex", graph, "-c:a", "aac", "-f", "flv", "-"])


def say(text):
    return f"flite=text={text}:voice=rms"


class Worker(unittest.TestCase):
    def run_worker(self, plays, posts=(), model=MODEL, hold_posts=False, hang=False):
        """Serves `plays` in turn, then revokes the token. Returns the accepted captions and the log."""
        plays = list(plays)
        posts = list(posts)
        captions = []
        revoked = threading.Event()

        class Edge(BaseHTTPRequestHandler):
            def do_GET(self):
                if not plays:
                    revoked.set()
                self.respond(plays.pop(0) if plays and self.headers["Authorization"] == "Bearer play.secret" else REVOKED)
                if hang and not revoked.is_set():
                    # Returns when the worker closes the connection.
                    self.rfile.read()

            def do_POST(self):
                cue = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
                if hold_posts:
                    revoked.wait()
                if not posts and self.headers["Authorization"] == "Bearer sk_secret":
                    captions.append(cue["data"].lower().strip("."))
                self.respond(posts.pop(0) if posts else b"{}")

            def respond(self, response):
                if response is None:
                    return
                is_error = isinstance(response, tuple)
                self.send_response(response[0] if is_error else 200)
                self.end_headers()
                self.wfile.write(json.dumps({"code": response[1], "detail": ""}).encode() if is_error else response)

            def log_message(self, *_):
                pass

        with ThreadingHTTPServer(("127.0.0.1", 0), Edge) as server:
            threading.Thread(target=server.serve_forever, daemon=True).start()
            command = [WORKER, f"http://127.0.0.1:{server.server_port}", "talk", "--model", model]
            result = subprocess.run(command, env=os.environ | CREDENTIALS, capture_output=True, text=True, timeout=TIMEOUT_S)
            server.shutdown()
        log = result.stdout + result.stderr
        self.assertEqual(result.returncode, 1, log)
        self.assertNotRegex(log, "secret|Traceback")
        return captions, log

    def test_reconnects_until_its_token_is_revoked(self):
        first = "good morning and welcome to our meeting"
        second = "the new office will open in the summer"
        plays = [(404, "stream-not-live"), flv(say(first))[:-7], None, (503, "edge-full"), flv(say(second))]
        captions, log = self.run_worker(plays, posts=[(429, "cue-rate-limited")])
        self.assertEqual(captions, [first, second])
        self.assertRegex(log, "KEYSTONE_PLAY_TOKEN.*token-invalid")

    def test_leaves_a_connection_that_hangs(self):
        captions, log = self.run_worker([flv(say("good morning"))], hang=True)
        self.assertEqual(captions, ["good morning"])
        self.assertIn("timed out", log)

    def test_posts_nothing_for_silence_noise_and_hum(self):
        audio = flv("anullsrc=cl=mono:d=10", "anoisesrc=d=10:c=pink:a=0.2:seed=1", "sine=f=100:d=5", say("please read the report"))
        self.assertEqual(self.run_worker([audio])[0], ["please read the report"])

    def test_drops_the_oldest_phrases_when_it_falls_behind(self):
        captions, log = self.run_worker([flv(*[say("good morning")] * 7, say("please read the report"))], hold_posts=True)
        self.assertEqual(captions[1:], ["good morning", "good morning", "please read the report"])
        self.assertIn("dropped a phrase", log)

    def test_stops_when_its_key_is_refused(self):
        _, log = self.run_worker([flv(say("good morning"))], posts=[REVOKED])
        self.assertRegex(log, "KEYSTONE_STREAM_KEY.*token-invalid")

    def test_loads_a_folder_and_names_missing_files(self):
        with tempfile.TemporaryDirectory() as folder:
            self.assertIn("it has no config.json", self.run_worker([], model=folder)[1])
            hf = Path(os.environ.get("XDG_CACHE_HOME", Path.home() / ".cache"), "keystone-captions/venv/bin/hf")
            files = ["config.json", "vocab.json", "model.safetensors"]
            subprocess.run([hf, "download", MODEL, *files, "--local-dir", folder], check=True, capture_output=True)
            self.assertEqual(self.run_worker([flv(say("good morning"))], model=folder)[0], ["good morning"])
