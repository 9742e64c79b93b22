package transparency

import (
	"fmt"
	"net/http"
	"sync"
)

// conversationCases are the HTTP/1 cases in which the order or the timing of both sides matters.
func conversationCases() []testCase {
	return []testCase{
		expectContinue(), refusedExpectation(), earlyResponse(), pipelining(), eventStream(), pausedUpload(), halfClosedRequest(),
		pausedDownloadOnAKeptConnection(),
		pausedDownload(3_500_000), pausedDownload(4_500_000), pausedDownload(5_500_000),
		upgrade("websocket"), upgrade("SPDY/3.1"), upgrade("tcp"), upgrade("DERP"), declinedUpgrade("websocket"), declinedUpgrade("tcp"),
		closedWhileIdle(http.MethodGet), closedWhileIdle(http.MethodHead), closedWhileIdle(http.MethodPut),
		closedWhileIdle(http.MethodPost), closedWhileIdle(http.MethodPatch),
		brokenDownload("with a length", "Content-Length: 1000\n\nhello"),
		brokenDownload("in chunks", "Transfer-Encoding: chunked\n\n5\nhello\n"),
		brokenUpload(),
	}
}

func answerAll(c *conn) {
	for c.readRequest() {
		c.send(okResponse)
	}
}

func expectContinue() testCase {
	return testCase{
		name: "100-continue",
		client: func(cl *client) {
			c := cl.dial()
			c.send(request(http.MethodPut, "/", "Expect: 100-continue", "Content-Length: 5"))
			c.readResponseHead()
			c.send("hello")
			c.readResponse(http.MethodPut)
		},
		serve: func(c *conn) {
			if h, found := c.readRequestHead(); found {
				c.send("HTTP/1.1 100 Continue\n\n")
				c.readBody(h, false)
				c.send(okResponse)
			}
		},
	}
}

// answerBeforeBody sends a response after the head of a request, and keeps reading as nginx and Go do.
func answerBeforeBody(name, request, response string) testCase {
	c := exchange(name, request, response)
	c.serve = func(c *conn) {
		if _, found := c.readRequestHead(); found {
			c.send(response)
			_, _ = c.in.Discard(1 << 20)
		}
	}
	return c
}

func refusedExpectation() testCase {
	head := request(http.MethodPut, "/", "Expect: 100-continue", "Content-Length: 1000000")
	return answerBeforeBody("refused 100-continue", head, response("401 Unauthorized"))
}

func earlyResponse() testCase {
	start := request(http.MethodPost, "/", "Content-Length: 1000000") + "the start"
	return answerBeforeBody("response before the end of the request", start, response("413 Content Too Large"))
}

func pipelining() testCase {
	return testCase{
		name: "pipelining",
		client: func(cl *client) {
			c := cl.dial()
			c.send(get("/1") + request(http.MethodPost, "/2", "Content-Length: 2") + "{}" + get("/3"))
			for range 3 {
				c.readResponse(http.MethodGet)
			}
		},
		serve: answerAll,
	}
}

// eventStream sends its last event only after the client has seen the first, and after a pause.
func eventStream() testCase {
	received := make(chan struct{})
	return testCase{
		name: "server-sent events",
		client: func(cl *client) {
			c := cl.dial()
			c.send(get("/events", "Accept: text/event-stream"))
			h, _ := c.readResponseHead()
			_, _ = c.in.Peek(len("7\r\ndata: 1"))
			close(received)
			c.readBody(h, true)
		},
		serve: func(c *conn) {
			if c.readRequest() {
				c.send("HTTP/1.1 200 OK\nContent-Type: text/event-stream\nTransfer-Encoding: chunked\n\n7\ndata: 1\n")
				c.note("first event arrived", awaitClosed(received))
				c.pause()
				c.send("7\ndata: 2\n0\n\n")
			}
		},
	}
}

// pausedDownload comes in several sizes, so that in one of them the end of the response waits in a
// proxy's buffer, whatever the kernel's buffers hold.
func pausedDownload(size int64) testCase {
	return testCase{
		name: fmt.Sprintf("paused download of %d bytes", size), orphans: true,
		client: func(cl *client) {
			c := cl.dial()
			c.limitReceiveBuffer()
			c.send(get("/", "Connection: close"))
			h, _ := c.readResponseHead()
			c.pause()
			c.readBody(h, true)
		},
		serve: func(c *conn) {
			if c.readRequest() {
				c.send(fmt.Sprintf("HTTP/1.1 200 OK\nContent-Length: %d\n\n", size))
				c.sendData(size)
			}
		},
	}
}

// pausedDownloadOnAKeptConnection has a server that stays connected, so the pause may be of any length.
func pausedDownloadOnAKeptConnection() testCase {
	c := pausedDownload(5_500_000)
	download := c.serve
	c.name = "paused download on a kept connection"
	c.orphans = false
	c.serve = func(c *conn) {
		download(c)
		_, _ = c.in.Peek(1)
	}
	return c
}

func pausedUpload() testCase {
	const size = 8 << 20
	return testCase{
		name: "paused upload",
		client: func(cl *client) {
			c := cl.dial()
			c.send(request(http.MethodPost, "/", fmt.Sprint("Content-Length: ", size)))
			c.sendData(size)
			c.readResponse(http.MethodPost)
		},
		serve: func(c *conn) {
			if h, found := c.readRequestHead(); found {
				c.pause()
				c.readBody(h, false)
				c.send(okResponse)
			}
		},
	}
}

// halfClosedRequest ends its side after the request, as netcat does.
func halfClosedRequest() testCase {
	return testCase{
		name: "half-close after the request",
		client: func(cl *client) {
			c := cl.dial()
			c.send(get("/"))
			c.closeWrite()
			c.readResponse(http.MethodGet)
		},
		serve: func(c *conn) {
			if c.readRequest() {
				c.readAll("after the request")
				c.send(okResponse)
			}
		},
	}
}

func upgrade(protocol string) testCase {
	return testCase{
		name: "upgrade to " + protocol,
		client: func(cl *client) {
			c := cl.dial()
			c.send(get("/", "Connection: Upgrade", "Upgrade: "+protocol))
			if c.readResponse(http.MethodGet) == http.StatusSwitchingProtocols {
				c.readLine("greeting")
				c.send("from the client\n")
				c.readAll("rest")
			}
		},
		serve: func(c *conn) {
			switch h, found := c.readRequestHead(); {
			case h.fields["upgrade"] != "":
				c.send("HTTP/1.1 101 Switching Protocols\nConnection: Upgrade\nUpgrade: " + protocol + "\n\nfrom the server\n")
				c.readLine("message")
				c.sendData(100_000)
			case found:
				c.send(response("426 Upgrade Required"))
			}
		},
	}
}

// declinedUpgrade sends the next request on a new connection if the first one was closed.
func declinedUpgrade(protocol string) testCase {
	return testCase{
		name: "declined upgrade to " + protocol,
		client: func(cl *client) {
			c := cl.dial()
			c.send(get("/1", "Connection: Upgrade", "Upgrade: "+protocol))
			c.readResponse(http.MethodGet)
			cl.sendOrRepeat(c, http.MethodGet, get("/2"))
		},
		serve: func(c *conn) {
			for c.readRequest() {
				c.send(response("401 Unauthorized"))
			}
		},
	}
}

// sendOrRepeat sends a request on a used connection, and again on a new one if that closes without an answer.
func (cl *client) sendOrRepeat(used *conn, method, request string) {
	used.send(request)
	if used.readResponse(method) == 0 {
		c := cl.dial()
		c.send(request)
		c.readResponse(method)
	}
}

// closedWhileIdle has a server whose keep-alive timeout expires just as the second request arrives. The
// client repeats an idempotent request, as HTTP libraries do.
func closedWhileIdle(method string) testCase {
	second := request(method, "/2")
	if method != http.MethodGet && method != http.MethodHead {
		second = request(method, "/2", "Content-Length: 2") + "{}"
	}
	return testCase{
		name: "idle connection closes during " + method,
		client: func(cl *client) {
			c := cl.dial()
			c.send(get("/1"))
			c.readResponse(http.MethodGet)
			if method == http.MethodPost || method == http.MethodPatch {
				c.send(second)
				c.readResponse(method)
			} else {
				cl.sendOrRepeat(c, method, second)
			}
		},
		serve: func(c *conn) {
			for c.readRequest() && c.next("turn") != "turn 2" {
				c.send("HTTP/1.1 200 OK\nContent-Length: 0\n\n")
			}
		},
	}
}

func brokenDownload(framing, start string) testCase {
	received := make(chan struct{})
	return testCase{
		name: "broken download " + framing,
		client: func(cl *client) {
			c := cl.dial()
			c.send(get("/"))
			h, _ := c.readResponseHead()
			close(received)
			c.readBody(h, true)
		},
		serve: func(c *conn) {
			if c.readRequest() {
				c.send("HTTP/1.1 200 OK\n" + start)
				awaitClosed(received)
			}
		},
	}
}

func brokenUpload() testCase {
	received := make(chan struct{})
	receive := sync.OnceFunc(func() { close(received) }) // a faulty path may connect twice
	return testCase{
		name: "broken upload", awaitServer: true,
		client: func(cl *client) {
			c := cl.dial()
			c.send(request(http.MethodPost, "/", "Transfer-Encoding: chunked") + "5\nhello\n")
			awaitClosed(received)
			c.reset()
		},
		serve: func(c *conn) {
			if h, found := c.readRequestHead(); found {
				receive()
				c.readBody(h, false)
				c.finish()
			}
		},
	}
}
