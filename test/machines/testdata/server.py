# A server that prints what happens to it. Its arguments are a file for the ID of its master process, and its address.
import os, signal, socket, sys, time

listener = socket.create_server((sys.argv[2], 8080))
generation = 1


def say(text):
    os.write(1, f"{text}\n".encode())


def become_master():
    with open(sys.argv[1], "w") as file:
        file.write(str(os.getpid()))
    say(f"master {generation}")


def upgrade():  # as gunicorn and HAProxy do it
    global generation
    old = os.getpid()
    if os.fork():
        sys.exit(0)
    while os.getppid() == old:
        time.sleep(0.01)
    time.sleep(0.3)  # a wrapper that ends it has done so by now
    generation += 1
    become_master()


handled = signal.valid_signals() - {signal.SIGKILL, signal.SIGSTOP, signal.SIGCHLD}
signal.pthread_sigmask(signal.SIG_BLOCK, handled)
for number in handled:
    signal.signal(number, lambda *_: None)
become_master()
while True:
    number = signal.sigwait(handled)
    say(f"master {generation} got {int(number)}")
    if number == signal.SIGUSR2:
        upgrade()
    elif number in (signal.SIGTERM, signal.SIGINT):
        time.sleep(0.1)
        say("saved")
        sys.exit(0)
    elif number == signal.SIGUSR1:
        sys.exit(3)
