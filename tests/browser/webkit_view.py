"""One WebKitGTK web view, driven by lines of JSON: `{"open": URL}`, `{"shown": BOOL}` or `{"run": FUNCTION_BODY}`.

Each gets one line back, `{"value": …}` or `{"error": TEXT}`. WebDriver cannot hide a page without a window manager.
"""

import importlib
import json
import sys
import threading
from typing import Any

# PyGObject has no type stubs.
importlib.import_module("gi").require_versions({"Gtk": "3.0", "WebKit2": "4.1"})
GLib = importlib.import_module("gi.repository.GLib")
Gtk = importlib.import_module("gi.repository.Gtk")
WebKit = importlib.import_module("gi.repository.WebKit2")


def reply(**answer: object) -> None:
    print(json.dumps(answer), flush=True)


def on_result(view: Any, result: object) -> None:
    try:
        value = view.call_async_javascript_function_finish(result)
        reply(value=json.loads(value.to_json(0) or "null"))
    except GLib.Error as error:
        reply(error=error.message)


def on_load(_view: object, event: object) -> None:
    if event == WebKit.LoadEvent.COMMITTED:
        reply(value=None)


def execute(view: Any, command: dict[str, object]) -> None:
    if "open" in command:
        view.load_uri(command["open"])
    elif "shown" in command:
        view.set_visible(command["shown"])
        reply(value=None)
    else:
        view.call_async_javascript_function(command["run"], -1, None, None, None, None, on_result)


def read_commands(view: object) -> None:
    for line in sys.stdin:
        GLib.idle_add(execute, view, json.loads(line), priority=GLib.PRIORITY_DEFAULT)
    GLib.idle_add(Gtk.main_quit)


def main() -> None:
    """The argument is a script that runs before those of each page."""
    view = WebKit.WebView(is_ephemeral=True)
    view.get_settings().set_hardware_acceleration_policy(WebKit.HardwareAccelerationPolicy.NEVER)
    frames = WebKit.UserContentInjectedFrames.ALL_FRAMES
    script = WebKit.UserScript(sys.argv[1], frames, WebKit.UserScriptInjectionTime.START, None, None)
    view.get_user_content_manager().add_script(script)
    view.connect("load-changed", on_load)
    window = Gtk.Window()
    screen = window.get_display().get_monitor(0).get_geometry()
    window.set_default_size(screen.width, screen.height)
    window.add(view)
    window.show_all()
    threading.Thread(target=read_commands, args=[view], daemon=True).start()
    Gtk.main()


if __name__ == "__main__":
    main()
