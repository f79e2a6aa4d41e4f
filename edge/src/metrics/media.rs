//! Defines the metrics of stream health, the edge's load, buffer memory, dropped frames and cues.

proto::labels! {
    /// Why a frame or other media message was not forwarded.
    #[derive(Debug, Clone, Copy, PartialEq, Eq)]
    pub enum DropReason {
        /// The media node cannot carry its codec.
        UnsupportedCodec = "unsupported_codec",
        /// It is not media, metadata or a cue.
        UnsupportedMessage = "unsupported_message",
        /// It is empty, or would crash the media node.
        Malformed = "malformed",
        /// The previous media node had already delivered it.
        Duplicate = "duplicate",
        /// It precedes the keyframe at which a viewer or a new source starts.
        BeforeKeyframe = "before_keyframe",
        /// A viewer or restream fell behind the buffer.
        SlowReader = "slow_reader",
        /// It could not be converted to Opus, so WHEP viewers got silence.
        UndecodableAudio = "undecodable_audio",
    }
}

kit::metrics! {
    pub struct MediaMetrics {
        warnings: IntGaugeVec("keystone_edge_stream_warnings", ["code"],
            "Publishers on this edge that have a stream health warning, by code."),
        stalls: IntCounter("keystone_edge_ingest_stalls_total",
            "Times that a publisher's media stopped for more than a second and then resumed."),
        utilization: GaugeVec("keystone_edge_utilization_ratio", ["resource"],
            "CPU, bandwidth and the network link as shares of their limits. Near 1, new viewers are turned away; 0 without a limit."),
        link_full: IntGauge("keystone_edge_link_full",
            "1 while the network link has no room for another viewer, and new ones are refused."),
        tasks: IntGauge("keystone_edge_tasks", "Tasks on the main runtime, such as those of recordings and restreams."),
        buffer_bytes: IntGauge("keystone_edge_buffer_bytes", "Memory in the media buffers of all streams."),
        buffer_limit: IntGauge("keystone_edge_buffer_limit_bytes",
            "The memory budget of the media buffers. When it is reached, the largest buffers lose their oldest frames."),
        frames_dropped: IntCounterVec("keystone_edge_frames_dropped_total", ["reason"],
            "Frames dropped on the RTMP, HTTP-FLV and restream paths and in the conversion to Opus, by reason."),
        cues: IntCounterVec("keystone_edge_cues_total", ["kind", "result"],
            "Cues of this edge's publishers, by kind and by whether they were accepted or refused."),
    }
}

impl MediaMetrics {
    pub fn cue(&self, kind: media::cue::CueKind, is_accepted: bool) {
        self.cues.with_label_values(&[kind.as_str(), if is_accepted { "accepted" } else { "refused" }]).inc();
    }

    pub fn dropped(&self, reason: DropReason, frames: u64) {
        self.frames_dropped.with_label_values(&[reason.as_str()]).inc_by(frames);
    }
}
