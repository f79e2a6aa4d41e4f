"""An operator's handler of SRS's hooks (docs/limits.md)."""

import json
import threading
from http.server import BaseHTTPRequestHandler, ThreadingHTTPServer

UNWELCOME = "guest=unwelcome"


class Handler(BaseHTTPRequestHandler):
    def do_POST(self) -> None:
        """Approves whoever has no query. So a credential that reaches it locks its holder out, which the model notices."""
        call = json.loads(self.rfile.read(int(self.headers["Content-Length"])))
        self.send_response(200)
        self.end_headers()
        self.wfile.write(b"1" if call["param"] else b"0")

    def log_message(self, format: str, *args: object) -> None:
        pass


class Server(ThreadingHTTPServer):
    request_queue_size = 256


def start_handler() -> dict[str, str]:
    """It runs until the test ends. Returns the settings that use it."""
    server = Server(("127.0.0.1", 0), Handler)
    threading.Thread(target=server.serve_forever, daemon=True).start()
    return dict.fromkeys(["EDGE_ON_PUBLISH", "EDGE_ON_PLAY"], f"http://127.0.0.1:{server.server_port}/")
