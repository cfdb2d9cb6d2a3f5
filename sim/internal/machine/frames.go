package machine

// Frame is a message between a client and a server.
type Frame interface {
	MarshalVT() ([]byte, error)
	UnmarshalVT([]byte) error
}

// Encode returns the bytes of a frame. If it cannot, the run fails.
func (c *Cluster) Encode(f Frame) (encoded []byte, ok bool) {
	encoded, err := f.MarshalVT()
	if err != nil {
		c.Fail("sim", "a frame does not encode: %v", err)
	}
	return encoded, err == nil
}

// Decode fills in a frame. If it cannot, the run fails.
func (c *Cluster) Decode(encoded []byte, f Frame) (ok bool) {
	err := f.UnmarshalVT(encoded)
	if err != nil {
		c.Fail("sim", "a frame does not decode: %v", err)
	}
	return err == nil
}
