package main

import (
	"errors"
	"strconv"
	"time"

	"dlm/cmd/internal/human"
)

// duration is a flag value for a non-negative duration.
type duration struct{ to *time.Duration }

func (d duration) Type() string { return "duration" }

func (d duration) String() string {
	if d.to == nil || *d.to == 0 {
		return ""
	}
	return human.Duration(*d.to)
}

func (d duration) Set(text string) (err error) {
	v, err := human.ParseDuration(text)
	if err == nil {
		*d.to = v
	}
	return err
}

// connectTimeout is a duration that records whether the flag was passed.
type connectTimeout struct {
	duration
	given *bool
}

func (c connectTimeout) Set(text string) error {
	*c.given = true
	return c.duration.Set(text)
}

// positiveDuration is a duration that rejects 0.
type positiveDuration struct{ duration }

func (d positiveDuration) Set(text string) error {
	v, err := human.ParseDuration(text)
	if err == nil && v == 0 {
		err = errors.New("must not be 0; omit the flag to use the default")
	}
	if err == nil {
		*d.to = v
	}
	return err
}

// idValue is a flag value for a session ID or a token. It rejects 0, so that a wrong variable in a
// script does not select the default.
type idValue struct{ to *uint64 }

func (n idValue) Type() string { return "number" }

func (n idValue) String() string {
	if n.to == nil || *n.to == 0 {
		return ""
	}
	return strconv.FormatUint(*n.to, 10)
}

func (n idValue) Set(text string) error {
	v, err := strconv.ParseUint(text, 10, 64)
	if err != nil || v == 0 {
		return errors.New("must be a positive number, as shown by 'dlm locks'")
	}
	*n.to = v
	return nil
}

// positiveCount is a flag value for a count of at least 1.
type positiveCount struct{ to *uint64 }

func (a positiveCount) Type() string { return "number" }

func (a positiveCount) String() string { return idValue(a).String() }

func (a positiveCount) Set(text string) error {
	v, err := strconv.ParseUint(text, 10, 64)
	if err != nil || v == 0 {
		return errors.New("must be a positive integer")
	}
	*a.to = v
	return nil
}
