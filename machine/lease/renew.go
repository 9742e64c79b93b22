package lease

import (
	"cmp"
	"context"
	"errors"
	"slices"
	"sync"
	"time"
)

const (
	// answerTimeout is how long a replica may take to answer an update. The client then tries the others.
	answerTimeout = 4 * time.Second
	// readTimeout is how long a replica may send nothing. The new health owner probes the endpoints meanwhile.
	readTimeout = 2*ReportEvery + 5*time.Second
)

var errNoAnswer = errors.New("the replica did not answer in time")

// serve sends updates and renewals until the connection fails or ctx ends. It closes the connection.
func (c *Client) serve(ctx context.Context, conn *connection) error {
	ctx, cancel := context.WithCancelCause(ctx)
	var reading sync.WaitGroup
	defer reading.Wait()
	defer cancel(nil)
	context.AfterFunc(ctx, func() { _ = conn.NetConn().Close() })
	select {
	case <-c.arrivals: // it is outdated, and this replica may accept none
	default:
	}
	c.noteOrders(conn.welcome.Orders)
	defer c.noteOrders(nil)
	reports := make(chan *Report)
	reading.Go(func() { cancel(conn.read(ctx, reports)) })

	due := time.Now().Add(nextRenewal(&conn.welcome))
	renew := time.NewTimer(time.Until(due))
	defer renew.Stop()
	var sent uint64
	var unanswered <-chan time.Time
	sendUpdate := func() error {
		update := c.currentUpdate()
		sent = update.Seq
		if unanswered == nil {
			unanswered = time.After(answerTimeout)
		}
		return conn.write(update)
	}
	err := sendUpdate()
	for err == nil {
		select {
		case <-ctx.Done():
			err = context.Cause(ctx)
		case <-unanswered:
			err = errNoAnswer
		case <-c.dirty:
			if c.currentUpdate().Seq != sent {
				err = sendUpdate()
			}
		case list := <-c.arrivals:
			if conn.welcome.Orders != nil {
				err = conn.write(Update{Arrivals: list})
			}
		case <-renew.C:
			due = due.Add(time.Since(due).Truncate(RenewEvery) + RenewEvery)
			renew.Reset(time.Until(due))
			err = conn.write(nil)
		case report := <-reports:
			if report.Seq == sent {
				unanswered = nil
			} else if report.Seq != 0 {
				unanswered = time.After(answerTimeout)
			}
			if report.Seq == 0 && report.RenewIn > 0 {
				due = realign(due, time.Now().Add(nextRenewal(report)))
				renew.Reset(time.Until(due))
			}
			err = cmp.Or(c.take(conn, report), c.rescue(conn, report))
		}
	}
	if errors.Is(err, errNoAnswer) && len(c.known) > 1 {
		c.known = slices.Concat(c.known[1:], c.known[:1])
	}
	return err
}

func nextRenewal(r *Report) time.Duration { return min(r.RenewIn, RenewEvery) }

// realign moves the next renewal to the replica's schedule, of which slot is one time. It never postpones it by much.
func realign(due, slot time.Time) time.Time {
	if slot.Sub(due) > RenewEvery/10 {
		return slot.Add(-RenewEvery)
	}
	return slot
}

// take handles a report. It returns an error if the report ends the connection.
func (c *Client) take(conn *connection, r *Report) error {
	if r.Refusal != nil {
		if r.Owner != "" {
			c.learn(r.Owner, r.Replicas)
		}
		return r.Refusal
	}
	if len(r.Replicas) > 0 {
		c.learn(conn.address, r.Replicas)
	}
	if r.Orders != nil {
		c.noteOrders(r.Orders)
	}
	if r.SingleWriters != nil {
		c.noteSingleWriters(r.SingleWriters)
	}
	c.noteResult(r)
	return nil
}

// rescue handles what a report says about lost endpoints.
func (c *Client) rescue(conn *connection, r *Report) error {
	switch {
	case c.config.Rescuer == nil:
	case r.Stranded != nil:
		c.config.Rescuer.Replace(r.Stranded)
	case r.Alarm:
		if dialed := c.config.Rescuer.Dialed(); len(dialed) > 0 {
			return conn.write(Update{Dialed: dialed[:min(len(dialed), MaxDialed)]})
		}
		c.config.Rescuer.Replace(nil)
	}
	return nil
}

func (conn *connection) write(message any) error {
	if err := conn.SetWriteDeadline(time.Now().Add(answerTimeout)); err != nil {
		return err
	}
	return Write(conn, message)
}

// read passes on the replica's reports until the connection fails.
func (conn *connection) read(ctx context.Context, reports chan<- *Report) error {
	for {
		if err := conn.SetReadDeadline(time.Now().Add(readTimeout)); err != nil {
			return err
		}
		report := new(Report)
		if _, err := conn.frames.Read(report, MaxFrame); err != nil {
			return err
		}
		select {
		case reports <- report:
		case <-ctx.Done():
			return context.Cause(ctx)
		}
		if report.Refusal != nil {
			<-ctx.Done() // the end of the connection must not hide the reason
			return context.Cause(ctx)
		}
	}
}
