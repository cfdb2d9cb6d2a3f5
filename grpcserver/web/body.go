package web

import (
	"bytes"
	"context"
	"errors"
	"io"
	"net/http"
	"time"

	"dlm/grpcserver/internal/budget"
)

// maxBody is room for an append of the largest message, in base64.
const maxBody = 6 << 20

var (
	errBodySize = &failure{status: http.StatusRequestEntityTooLarge, Reason: "invalid", Message: "the body is larger than 6 MiB"}
	errSlowBody = &failure{status: http.StatusServiceUnavailable, Reason: "overloaded", Message: budget.ErrSlow.Error()}
	errNoMemory = &failure{
		status: http.StatusServiceUnavailable, Reason: "overloaded",
		Message: "too many large requests are in progress; retry, or send a Content-Length to wait instead",
	}
)

// decodeBody reads the body into in. A large body, or one with long lists, needs memory reservations
// (package budget). The call keeps them until it has an answer.
func (c *call) decodeBody(budgets *budget.Set, in any) error {
	b, err := c.readBody(budgets)
	if err != nil {
		return err
	}
	_ = c.answer.SetReadDeadline(time.Time{}) // the call may wait long; net/http still detects a disconnect
	lists, err := measureLists(b)
	if err != nil {
		return err
	}
	if lists > budget.SmallLists+batchLists {
		c.reserved.Lists, err = budgets.Lists.Reserve(c, c.conn, lists)
		if err != nil {
			return err
		}
	}
	defer c.reserved.Decoded()
	return decode(b, in)
}

func (c *call) readBody(budgets *budget.Set) ([]byte, error) {
	length, body := c.http.ContentLength, c.http.Body
	_ = c.answer.SetReadDeadline(time.Now().Add(transferTime))
	if length > maxBody {
		return nil, c.skipBody(errBodySize)
	}
	if 0 <= length && length <= budget.Small {
		b := make([]byte, length)
		_, err := io.ReadFull(body, b)
		return b, bodyError(err)
	}
	if length < 0 {
		return c.readUnknownLength(budgets)
	}
	c.allowFor(length)
	from := c.source(body)
	b, err := c.reserved.ReceiveExactly(budgets, from, int(length), func() (*budget.Reservation, error) {
		_ = c.answer.SetReadDeadline(time.Time{})
		defer c.allowFor(length)
		return budgets.ForCall(int(length)).Reserve(c, from.Conn, int(length))
	})
	return b, bodyError(err)
}

// readUnknownLength reads a body without a Content-Length. It never waits for memory, because it cannot
// say how much it will need.
func (c *call) readUnknownLength(budgets *budget.Set) ([]byte, error) {
	body := c.http.Body
	head, err := io.ReadAll(io.LimitReader(body, budget.Small+1))
	if err != nil || len(head) <= budget.Small {
		return head, bodyError(err)
	}
	c.allowFor(maxBody)
	from := c.source(io.MultiReader(bytes.NewReader(head), body))
	b, err := c.reserved.Receive(budgets, from, maxBody+1, func(size int) (*budget.Reservation, error) {
		if reservation := budgets.ForCall(size).TryReserve(from.Conn, size); reservation != nil {
			return reservation, nil
		}
		return nil, errNoMemory
	})
	if errors.Is(err, errNoMemory) {
		c.reserved.Release()
		return nil, c.skipBody(err)
	}
	if len(b) > maxBody {
		return nil, errBodySize
	}
	return b, bodyError(err)
}

// skipBody discards the body of a refused request, because many clients read no response while they send.
func (c *call) skipBody(why error) error {
	_, _ = io.CopyN(io.Discard, c.http.Body, maxBody)
	return why
}

// allowFor sets the read deadline to the time that a body of this length may take.
func (c *call) allowFor(length int64) {
	_ = c.answer.SetReadDeadline(time.Now().Add(budget.ArrivalTime(length)))
}

func (c *call) source(body io.Reader) budget.Source {
	interrupt := func() { _ = c.answer.SetReadDeadline(time.Unix(1, 0)) }
	return budget.Source{Reader: body, Conn: c.conn, Interrupt: interrupt}
}

func bodyError(err error) error {
	switch {
	case err == nil, errors.Is(err, io.EOF): // a truncated body gives io.ErrUnexpectedEOF instead
		return nil
	case errors.Is(err, budget.ErrSlow):
		return errSlowBody
	case errors.Is(err, context.Canceled):
		return err
	}
	return invalid("cannot read the request body: %v", err)
}
