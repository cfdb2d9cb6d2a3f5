package wholecluster

import (
	"encoding/binary"
	"fmt"
	"slices"
	"sync"
	"sync/atomic"
)

// catalog is what the writer of a storage plan knows about its files. Readers use it too.
type catalog struct {
	mu          sync.Mutex
	files       []storedFile // oldest first
	generations uint32
	// rotating: a name is being used again and again, so reads are worth their time.
	rotating atomic.Bool
}

// storedFile is one life of a name, from its creation to its deletion.
type storedFile struct {
	name       string
	generation uint32
	acked      int64 // bytes that the cluster has acknowledged
	sent       int64 // bytes that it may have
}

// content returns a part of a file. Every eight bytes hold the generation and their own position, so
// that any page shows where it is from.
func (f storedFile) content(from, bytes int64) []byte {
	data := make([]byte, 0, bytes)
	for at := from; at < from+bytes; at += 8 {
		data = binary.LittleEndian.AppendUint32(data, f.generation)
		data = binary.LittleEndian.AppendUint32(data, uint32(at))
	}
	return data
}

// checkOneFile returns an error unless data is the beginning of one file.
func checkOneFile(data []byte) error {
	for at := 0; at+8 <= len(data); at += 8 {
		first, generation := binary.LittleEndian.Uint32(data), binary.LittleEndian.Uint32(data[at:])
		position := binary.LittleEndian.Uint32(data[at+4:])
		if generation != first || position != uint32(at) {
			return fmt.Errorf("it begins with generation %d, but at %d has byte %d of generation %d", first, at, position, generation)
		}
	}
	return nil
}

// file returns the file that has a name, or a new one.
func (c *catalog) file(name string) storedFile {
	c.mu.Lock()
	defer c.mu.Unlock()
	if i := c.find(name); i >= 0 {
		return c.files[i]
	}
	c.generations++
	c.files = append(c.files, storedFile{name: name, generation: c.generations})
	return c.files[len(c.files)-1]
}

func (c *catalog) find(name string) int {
	return slices.IndexFunc(c.files, func(f storedFile) bool { return f.name == name })
}

func (c *catalog) update(f storedFile) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.files[c.find(f.name)] = f
}

func (c *catalog) remove(name string) {
	c.mu.Lock()
	defer c.mu.Unlock()
	c.files = slices.DeleteFunc(c.files, func(f storedFile) bool { return f.name == name })
}

func (c *catalog) all() []storedFile {
	c.mu.Lock()
	defer c.mu.Unlock()
	return slices.Clone(c.files)
}

// size returns the most files and bytes that the cluster may hold.
func (c *catalog) size() (files int, bytes int64) {
	for _, f := range c.all() {
		files, bytes = files+1, bytes+f.sent
	}
	return files, bytes
}
