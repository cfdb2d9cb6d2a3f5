package fencing

import (
	"bytes"
	"context"
	"errors"
	"fmt"
	"strconv"
)

// Bucket is an object store with conditional writes (If-Match with the object's ETag, or
// If-None-Match: * for a new object).
type Bucket interface {
	// Get returns the content and the ETag of an object. The ETag is "" if there is no object.
	Get(ctx context.Context, key string) (content []byte, etag string, err error)
	// Put fails with ErrChanged if the object's ETag is not etag ("" = there must be none).
	Put(ctx context.Context, key, etag string, content []byte) error
}

// ErrChanged is a Bucket's "412 Precondition Failed", or S3's "409 ConditionalRequestConflict".
var ErrChanged = errors.New("fencing: the object has changed")

// GetFenced reads an object's data, and writes it back with token. It creates a missing object with
// no data, so that an earlier holder cannot create it later.
func GetFenced(ctx context.Context, b Bucket, key string, token uint64) (data []byte, err error) {
	return rewrite(ctx, b, key, token, func(old []byte) []byte { return old })
}

// PutFenced replaces an object's data, fenced by token.
func PutFenced(ctx context.Context, b Bucket, key string, token uint64, data []byte) error {
	_, err := rewrite(ctx, b, key, token, func([]byte) []byte { return data })
	return err
}

// rewrite stores token and the changed data, and returns that data. If another client writes between
// the check and the conditional write, it checks again.
//
// The token is the first line of the content. In the metadata it would not do: an ETag may be a hash
// of the content alone, so an earlier holder's conditional write would still match.
func rewrite(ctx context.Context, b Bucket, key string, token uint64, change func([]byte) []byte) ([]byte, error) {
	for {
		content, etag, err := b.Get(ctx, key)
		if err != nil {
			return nil, err
		}
		line, data, _ := bytes.Cut(content, []byte("\n"))
		seen, err := strconv.ParseUint(string(line), 10, 64)
		if err != nil && etag != "" {
			return nil, fmt.Errorf("fencing: object %s does not begin with a token", key)
		}
		if token < seen {
			return nil, &StaleError{Token: token, Seen: seen}
		}
		data = change(data)
		err = b.Put(ctx, key, etag, fmt.Appendf(nil, "%d\n%s", token, data))
		if !errors.Is(err, ErrChanged) {
			return data, err
		}
	}
}
