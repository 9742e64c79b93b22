package probe

import (
	"context"
	"errors"
	"os"
	"syscall"
	"time"
)

// udp sends an empty datagram, which a host answers with an error if the port is closed. An open port usually answers nothing, and
// neither does a dead host. So a TCP handshake to the same port follows. Any reply to it shows that the host is up, and that its
// error would have arrived by now.
func (c *Checker) udp(ctx context.Context, t Target) error {
	conn, err := c.Dial(ctx, "udp", t.Address)
	if err != nil {
		return err
	}
	defer conn.Close()
	if _, err := conn.Write(nil); err != nil {
		return err
	}
	t.IsUDP = false
	handshake := c.Once(ctx, t)
	if err := conn.SetReadDeadline(time.Now().Add(closeWait)); err != nil {
		return err
	}
	if _, err := conn.Read(make([]byte, 1)); !errors.Is(err, os.ErrDeadlineExceeded) {
		return err
	}
	if errors.Is(handshake, syscall.ECONNREFUSED) {
		return nil
	}
	return handshake
}
