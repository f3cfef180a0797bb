//! The service proxy, the pod network and network policies.
