# Does what "podprogram call return URL" does, with Python's http.client.
import http.client
import sys
import time
import urllib.parse

connection = http.client.HTTPConnection(urllib.parse.urlsplit(sys.argv[1]).netloc)
while True:
    began = int(time.time() * 1000)
    try:
        connection.request("POST", "/", b"order")
        answer = connection.getresponse().read().decode().strip()
    except (OSError, http.client.HTTPException):
        answer = "failed"
    print(began, int(time.time() * 1000), answer, flush=True)
    if "-near-" not in answer:
        connection.close()
    time.sleep(0.1)
