# Posts to a URL ten times a second with a requests.Session, and prints the time and the answer of each call.
import sys
import time

import requests

session = requests.Session()
while True:
    began = int(time.time() * 1000)
    try:
        answer = session.post(sys.argv[1], data="order", timeout=2).text
    except requests.RequestException:
        answer = "failed"
    print(began, answer, flush=True)
    time.sleep(0.1)
