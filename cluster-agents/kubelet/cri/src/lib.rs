//! The Container Runtime Interface: messages, a client, and a double for tests.
