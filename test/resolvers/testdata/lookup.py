# The protocol is that of lookup.c.
import os
import socket
import sys
import threading


def look_up(number, name):
    try:
        found = [info[4][0] for info in socket.getaddrinfo(name, None, type=socket.SOCK_STREAM)]
    except socket.gaierror:
        found = []
    os.write(1, " ".join([number, *found]).encode() + b"\n")


for line in sys.stdin:
    threading.Thread(target=look_up, args=line.split()).start()
