"""Answers with how a WSGI application reads the request. Arguments: address, port."""
import sys
from urllib.parse import parse_qsl
from wsgiref.simple_server import WSGIRequestHandler, make_server


def application(environ, start_response):
    start_response("200 OK", [
        ("X-Host", environ.get("HTTP_HOST", "").split(":")[0].lower().rstrip(".")),
        ("X-Path", environ["PATH_INFO"]),
        ("X-Action", dict(parse_qsl(environ["QUERY_STRING"])).get("action", "")),
        ("X-User", environ.get("HTTP_X_VERIFIED_USER", "")),
        ("X-Client", environ.get("HTTP_X_FORWARDED_FOR", "")),
    ])
    return []


class Quiet(WSGIRequestHandler):
    def log_message(self, *arguments):
        pass


make_server(sys.argv[1], int(sys.argv[2]), application, handler_class=Quiet).serve_forever()
