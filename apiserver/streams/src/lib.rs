//! SPDY/3.1 and WebSocket, as exec, attach and port-forward use them.
