# tonic-xds ignores priorities, so it gets no backups.
clients: [grpc]
userAgent: tonic-xds
