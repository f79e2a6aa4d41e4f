"""GStreamer's RTSP server as a camera with digest authentication.

Usage: camera.py PORT FILE USER PASSWORD. FILE is QuickTime with HEVC and G.711 A-law.
"""

import importlib
import sys

import gi

gi.require_version("Gst", "1.0")
gi.require_version("GstRtsp", "1.0")
gi.require_version("GstRtspServer", "1.0")
GLib, Gst, GstRtsp, Rtsp = (
    importlib.import_module(f"gi.repository.{name}") for name in ("GLib", "Gst", "GstRtsp", "GstRtspServer")
)


def main(port: str, file: str, user: str, password: str) -> None:
    Gst.init(None)
    factory = Rtsp.RTSPMediaFactory()
    factory.set_launch(
        f'( filesrc location="{file}" ! qtdemux name=d d.video_0 ! queue ! h265parse ! rtph265pay name=pay0 '
        "d.audio_0 ! queue ! rtppcmapay name=pay1 )"
    )
    permissions = Rtsp.RTSPPermissions()
    for permission in ("media.factory.access", "media.factory.construct"):
        permissions.add_permission_for_role("viewer", permission, True)
    factory.set_permissions(permissions)
    token = Rtsp.RTSPToken()
    token.set_string("media.factory.role", "viewer")
    auth = Rtsp.RTSPAuth()
    auth.set_supported_methods(GstRtsp.RTSPAuthMethod.DIGEST)
    auth.add_digest(user, password, token)
    server = Rtsp.RTSPServer(address="127.0.0.1", service=port)
    server.set_auth(auth)
    server.get_mount_points().add_factory("/camera", factory)
    server.attach(None)
    GLib.MainLoop().run()


if __name__ == "__main__":
    main(*sys.argv[1:])
