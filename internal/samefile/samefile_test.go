package samefile

import (
	"bytes"
	"hash/crc32"
	"math/rand/v2"
	"testing"
)

type file struct {
	id   uint64
	data []byte
}

func (f file) GetId() uint64       { return f.id }
func (f file) GetLength() uint64   { return uint64(len(f.data)) }
func (f file) GetChecksum() uint32 { return crc32.Checksum(f.data, castagnoli) }

// A file grows, and perhaps is replaced once, while a reader goes from a drawn offset to the end.
func TestReadIsOfOneFileOrFails(t *testing.T) {
	for name, ids := range map[string][2]uint64{
		"new ID": {1, 2}, "old servers": {0, 0}, "upgrade": {0, 2}, "downgrade": {1, 0}, "rollback": {1, 1},
	} {
		for seed := range uint64(2000) {
			r := rand.New(rand.NewPCG(seed, 0))
			f := file{ids[0], bytes.Repeat([]byte("a"), 1+r.IntN(40))}
			start, replaceAt := r.IntN(2)*r.IntN(len(f.data)), 1+r.IntN(12)
			var check Check
			var got []byte
			for page := 0; ; page++ {
				if page == replaceAt {
					f = file{ids[1], bytes.Repeat([]byte("b"), r.IntN(60))}
				} else if r.IntN(3) == 0 {
					f.data = append(f.data, byte(page))
				}
				offset := start + len(got)
				data := f.data[min(offset, len(f.data)):min(offset+8, len(f.data))]
				if !check.Page(f, uint64(offset), data) {
					if page < replaceAt {
						t.Fatalf("%s, seed %d: the read of a file that only grew has failed", name, seed)
					}
					break
				}
				if page >= replaceAt && (name == "new ID" || len(data) == 0) {
					t.Fatalf("%s, seed %d: the reader took %q after %q", name, seed, data, got)
				}
				if len(data) == 0 {
					break
				}
				got = append(got, data...)
			}
		}
	}
}
