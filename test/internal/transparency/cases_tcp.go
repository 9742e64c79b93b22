package transparency

import "time"

// tcpCases cover the ways in which TCP pauses and closes. A server records nothing before it has read
// a line, because health checks connect too.
func tcpCases() []testCase {
	const size = 6 << 20
	return []testCase{
		{
			name: "server speaks first", tcp: true,
			client: func(cl *client) {
				c := cl.dial()
				c.readLine("greeting")
				c.send("hello\n")
				c.readAll("download")
			},
			serve: func(c *conn) {
				c.send("220 ready\n")
				c.readLine("first line")
			},
		},
		afterHandshake("silence", func(c *conn) {
			time.Sleep(pause)
			c.send("still here\n")
			c.readAll("download")
		}, func(c *conn) {
			c.readLine("second line")
		}),
		afterHandshake("client half-closes first", func(c *conn) {
			c.sendData(size)
			c.closeWrite()
			c.readAll("download")
		}, func(c *conn) {
			time.Sleep(pause)
			c.readAll("upload")
			c.sendData(size)
		}),
		afterHandshake("server half-closes first", func(c *conn) {
			c.readAll("download")
			c.sendData(size)
			c.closeWrite()
		}, func(c *conn) {
			c.closeWrite()
			c.readAll("upload")
		}),
		afterHandshake("client closes while the server pauses", func(c *conn) {
			c.sendData(size)
			_ = c.tcp.Close()
		}, func(c *conn) {
			time.Sleep(pause)
			c.readAll("upload")
		}),
		afterHandshake("server closes while the client pauses", func(c *conn) {
			time.Sleep(pause)
			c.readAll("download")
		}, func(c *conn) {
			c.sendData(size)
		}),
		afterHandshake("client resets", func(c *conn) {
			c.reset()
		}, func(c *conn) {
			c.readAll("upload")
		}),
		afterHandshake("server resets", func(c *conn) {
			c.readAll("download")
		}, func(c *conn) {
			c.reset()
		}),
	}
}

// afterHandshake is a case whose sides start when each has received a line from the other.
func afterHandshake(name string, clientSide, serverSide func(*conn)) testCase {
	established := make(chan struct{})
	return testCase{
		name: name, tcp: true, awaitServer: true,
		client: func(cl *client) {
			c := cl.dial()
			c.send("hello\n")
			if !c.readLine("greeting") {
				c.finish() // the server may never have got the connection
				return
			}
			close(established)
			clientSide(c)
		},
		serve: func(c *conn) {
			if c.readLine("first line") {
				c.send("welcome\n")
				awaitClosed(established)
				serverSide(c)
				c.finish()
			}
		},
	}
}
