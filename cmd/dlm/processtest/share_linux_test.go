package processtest

import (
	"encoding/binary"
	"os"
	"sync"
	"sync/atomic"
	"time"

	"golang.org/x/sys/unix"
)

// mountShare mounts a share, whose device is descriptor 3, on the file "share". The first close tells
// the kernel that there is nothing to flush, or no process could exit during a stall.
const mountShare = `: >share; mount -i -t fuse -o fd=3,rootmode=100000,user_id=0,group_id=0 share share && exec 3>&- && : <share`

// share stands for an empty file on a network file system. It speaks just enough FUSE to be opened,
// and lets the kernel cache nothing.
type share struct {
	device  *os.File
	stalled atomic.Bool
	serving sync.WaitGroup
}

func newShare() (*share, error) {
	fd, err := unix.Open("/dev/fuse", unix.O_RDWR|unix.O_CLOEXEC, 0)
	if err != nil {
		return nil, err
	}
	s := &share{device: os.NewFile(uintptr(fd), "fuse")}
	_ = unix.SetNonblock(fd, true)
	s.serving.Go(func() {
		request := make([]byte, 1<<16)
		for !s.stalled.Load() {
			if _, err := unix.Read(fd, request); err != nil {
				time.Sleep(10 * time.Millisecond)
				continue
			}
			_, _ = unix.Write(fd, fuseAnswer(request))
		}
	})
	return s, nil
}

// stall leaves all further requests unanswered.
func (s *share) stall() {
	s.stalled.Store(true)
	s.serving.Wait()
}

// close makes them fail.
func (s *share) close() {
	s.stall()
	_ = s.device.Close()
}

// fuseAnswer follows linux/fuse.h.
func fuseAnswer(request []byte) []byte {
	const opGetattr, opOpen, opInit = 3, 14, 26
	const headerBytes = 16
	order := binary.NativeEndian
	var body []uint32
	var errno int32
	switch order.Uint32(request[4:]) {
	case opInit:
		body = []uint32{7, 22, 0, 0, 0, 4096} // the version, and the largest write
	case opGetattr:
		body = []uint32{19: unix.S_IFREG | 0o644, 20: 1, 25: 0} // the mode, and one link
	case opOpen:
		body = make([]uint32, 4)
	default:
		errno = -int32(unix.ENOSYS)
	}
	answer := order.AppendUint32(nil, uint32(headerBytes+4*len(body)))
	answer = order.AppendUint32(answer, uint32(errno))
	answer = append(answer, request[8:16]...) // its ID
	answer, _ = binary.Append(answer, order, body)
	return answer
}
