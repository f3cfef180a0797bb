//! The kubelet's HTTPS server: logs, streams and statistics.
