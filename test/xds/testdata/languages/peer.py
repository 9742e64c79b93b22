"""A gRPC client ("call TARGET") or server ("serve ADDRESS:PORT") for languages_test.go."""

import sys
from concurrent import futures

import grpc
import grpc.experimental


def call(target):
    credentials = grpc.xds_channel_credentials(grpc.experimental.insecure_channel_credentials())
    check = grpc.secure_channel(target, credentials).unary_unary("/grpc.health.v1.Health/Check")
    for _ in sys.stdin:
        try:
            _, reply = check.with_call(b"", timeout=30, metadata=[("x-user", "ann")])
            print("ok", dict(reply.initial_metadata())["name"], flush=True)
        except grpc.RpcError as e:
            print("error", e.code(), repr(e.details()), flush=True)


def serve(address):
    echo = grpc.method_handlers_generic_handler(
        "test.Echo", {"Stream": grpc.stream_stream_rpc_method_handler(lambda requests, _: requests)}
    )
    options = [("grpc.experimental.server_config_change_drain_grace_time_ms", 1000)]
    server = grpc.server(futures.ThreadPoolExecutor(), [echo], options=options, xds=True)
    server.add_secure_port(address, grpc.xds_server_credentials(grpc.insecure_server_credentials()))
    server.start()
    sys.stdin.read()


{"call": call, "serve": serve}[sys.argv[1]](sys.argv[2])
