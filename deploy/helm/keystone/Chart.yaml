apiVersion: v2
name: keystone
description: Live streaming with RTMP, SRT, WebRTC and HLS, on SRS media nodes
type: application
version: 0.6.0
appVersion: 0.6.0
kubeVersion: ">=1.28.0-0"
