# coturn for clients that can reach only port 443 (docs/webrtc.md), on a machine of its own.
# Edit turnserver.conf, and put cert.pem and key.pem into ./turn, readable by user 65534.
name: keystone-turn

services:
  coturn:
    image: coturn/coturn:4.6.3-alpine
    # It binds the machine's public address, and one UDP port for each allocation.
    network_mode: host
    # It binds port 443 as root, and then changes its user.
    user: "0:0"
    command: ["-c", "/etc/turnserver.conf", "--proc-user=nobody", "--proc-group=nogroup", "--pidfile="]
    cap_drop: [ALL]
    cap_add: [NET_BIND_SERVICE, SETUID, SETGID, DAC_READ_SEARCH]
    security_opt: ["no-new-privileges:true"]
    read_only: true
    restart: unless-stopped
    logging:
      driver: json-file
      options: { max-size: 10m, max-file: "5" }
    volumes:
      - ./turnserver.conf:/etc/turnserver.conf:ro
      - ./turn:/etc/coturn:ro
