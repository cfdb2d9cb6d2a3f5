package cmdline

import (
	"errors"
	"strconv"
	"time"

	"github.com/spf13/pflag"

	"dlm/cmd/internal/human"
)

// Duration returns a flag value for a non-negative duration.
func Duration(to *time.Duration) pflag.Value { return durationValue{to} }

// PositiveDuration is like Duration, but rejects 0.
func PositiveDuration(to *time.Duration) pflag.Value { return positiveDurationValue{durationValue{to}} }

// ConnectTimeout is like Duration, and sets given if the flag is passed.
func ConnectTimeout(to *time.Duration, given *bool) pflag.Value {
	return connectTimeoutValue{durationValue{to}, given}
}

// ID returns a flag value for a session ID or a token.
func ID(to *uint64) pflag.Value { return idValue{to} }

// PositiveCount returns a flag value for a count of at least 1.
func PositiveCount(to *uint64) pflag.Value { return positiveCountValue{to} }

// durationValue is a flag value for a non-negative duration.
type durationValue struct{ to *time.Duration }

func (d durationValue) Type() string { return "duration" }

func (d durationValue) String() string {
	if d.to == nil || *d.to == 0 {
		return ""
	}
	return human.Duration(*d.to)
}

func (d durationValue) Set(text string) (err error) {
	v, err := human.ParseDuration(text)
	if err == nil {
		*d.to = v
	}
	return err
}

// connectTimeoutValue is a duration that records whether the flag was passed.
type connectTimeoutValue struct {
	durationValue
	given *bool
}

func (c connectTimeoutValue) Set(text string) error {
	*c.given = true
	return c.durationValue.Set(text)
}

// positiveDurationValue is a duration that rejects 0.
type positiveDurationValue struct{ durationValue }

func (d positiveDurationValue) Set(text string) error {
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

// positiveCountValue is a flag value for a count of at least 1.
type positiveCountValue struct{ to *uint64 }

func (a positiveCountValue) Type() string { return "number" }

func (a positiveCountValue) String() string { return idValue(a).String() }

func (a positiveCountValue) Set(text string) error {
	v, err := strconv.ParseUint(text, 10, 64)
	if err != nil || v == 0 {
		return errors.New("must be a positive integer")
	}
	*a.to = v
	return nil
}
