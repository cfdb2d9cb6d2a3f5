package web

import (
	"encoding/base64"
	"fmt"
	"mime"
	"net/http"
	"path"
	"strconv"
	"time"

	dlmv1 "dlm/api/dlm/v1"
	"dlm/grpcserver/internal/budget"
)

// This file has the endpoints that append to, delete and read stored files.

type appendIn struct {
	Session  string  `json:"session" required:"true" doc:"Session handle."`
	Lock     string  `json:"lock" required:"true" doc:"Lock that guards the file. The first append binds the file to it."`
	Token    number  `json:"token" required:"true" doc:"Token of an exclusive hold of that lock."`
	Text     *string `json:"text" doc:"Data to append, as UTF-8 text."`
	Base64   *string `json:"base64" doc:"Data to append, base64-encoded. Use it instead of text for binary data."`
	Sequence number  `json:"sequence" doc:"Unused sequence number from an earlier response. With it, the request can be repeated and takes effect only once."`
}

type appendOut struct {
	File     string `json:"file" doc:"File name."`
	Offset   uint64 `json:"offset" doc:"Offset at which the appended data begins."`
	Length   uint64 `json:"length" doc:"File length after the append, in bytes."`
	Sequence uint64 `json:"sequence" doc:"Sequence number for a later request, or 0 if none is available."`
}

func (h *Handler) append(c *call, in *appendIn) (*appendOut, error) {
	s, err := parseHandle(in.Session)
	if err != nil {
		return nil, err
	}
	data, err := in.data()
	if err != nil {
		return nil, err
	}
	r := &dlmv1.Request{Op: &dlmv1.Request_Append{Append: &dlmv1.Append{File: c.name, Lock: in.Lock, Token: uint64(in.Token), Data: data}}}
	a, err := h.sendOnce(c, s, r, in.Sequence)
	if err != nil {
		return nil, err
	}
	next, err := h.following(c, s, in.Sequence)
	return &appendOut{File: c.name, Offset: a.GetOffset(), Length: a.GetLength(), Sequence: next}, err
}

func (in *appendIn) data() ([]byte, error) {
	switch {
	case (in.Text == nil) == (in.Base64 == nil):
		return nil, invalid("provide the data in exactly one of the fields text and base64")
	case in.Text != nil:
		return []byte(*in.Text), nil
	}
	data, err := base64.StdEncoding.DecodeString(*in.Base64)
	if err != nil {
		return nil, invalid("base64: %v", err)
	}
	return data, nil
}

type deleteIn struct {
	Session  string `json:"session" required:"true" doc:"Session handle."`
	Lock     string `json:"lock" required:"true" doc:"Lock that guards the file."`
	Token    number `json:"token" required:"true" doc:"Token of an exclusive hold of that lock."`
	Sequence number `json:"sequence" doc:"Unused sequence number from an earlier response. With it, the request can be repeated and takes effect only once."`
}

type deleteOut struct {
	Sequence uint64 `json:"sequence" doc:"Sequence number for a later request, or 0 if none is available."`
}

func (h *Handler) deleteFile(c *call, in *deleteIn) (*deleteOut, error) {
	s, err := parseHandle(in.Session)
	if err != nil {
		return nil, err
	}
	r := &dlmv1.Request{Op: &dlmv1.Request_Delete{Delete: &dlmv1.Delete{File: c.name, Lock: in.Lock, Token: uint64(in.Token)}}}
	if _, err := h.sendOnce(c, s, r, in.Sequence); err != nil {
		return nil, err
	}
	next, err := h.following(c, s, in.Sequence)
	return &deleteOut{Sequence: next}, err
}

type readIn struct {
	Offset number `json:"offset" doc:"Offset at which to start reading."`
	ID     string `json:"id" doc:"The Dlm-File-Id header of an earlier response. The read fails with 404 if that file has been replaced."`
}

const fileIDHeader = "Dlm-File-Id"

// fileID returns the ID of the file that a read has found.
func fileID(a *dlmv1.ReadAnswer) string { return fmt.Sprintf("%016x", a.GetFiles()[0].GetId()) }

// content is a file's bytes from an offset up to its length at the time of the request.
type content struct {
	h      *Handler
	latest *dlmv1.ReadAnswer // the piece that begins at from
	from   uint64
}

func (h *Handler) readFile(c *call, in *readIn) (*content, error) {
	a, err := h.piece(c, c.name, uint64(in.Offset))
	if err != nil {
		return nil, err
	}
	if in.ID != "" && in.ID != fileID(a) {
		detail := fmt.Sprintf("the file has been replaced: its ID is now %s, not %.40q", fileID(a), in.ID)
		return nil, told(dlmv1.Reason_REASON_NOT_FOUND, detail, 0, 0)
	}
	return &content{h, a, uint64(in.Offset)}, nil
}

func (h *Handler) piece(c *call, name string, from uint64) (*dlmv1.ReadAnswer, error) {
	const most = 256 << 10
	return h.Calls.Query(c, &dlmv1.Read{Op: &dlmv1.Read_ReadFile{ReadFile: &dlmv1.ReadFile{File: name, Offset: from, Bytes: most}}})
}

func (*content) contentType() string { return "application/octet-stream" }

// respond sends the file as a download, so that no browser renders its content as a page.
func (f *content) respond(c *call, w http.ResponseWriter) {
	info := f.latest.GetFiles()[0]
	left := info.GetLength() - min(info.GetLength(), f.from)
	w.Header().Set("Content-Type", f.contentType())
	w.Header().Set("Content-Disposition", mime.FormatMediaType("attachment", map[string]string{"filename": path.Base(info.GetFile())}))
	id := fileID(f.latest)
	w.Header().Set(fileIDHeader, id)
	w.Header().Set("Content-Length", strconv.FormatUint(left, 10))
	for left > 0 {
		data := f.latest.GetData()
		data = data[:min(uint64(len(data)), left)]
		_ = c.answer.SetWriteDeadline(time.Now().Add(budget.SendTime(len(data))))
		if _, err := w.Write(data); err != nil {
			return
		}
		left -= uint64(len(data))
		f.from += uint64(len(data))
		if left == 0 {
			return
		}
		f.latest = nil // the next piece may have to wait for memory
		a, err := f.h.piece(c, info.GetFile(), f.from)
		if err != nil || fileID(a) != id {
			panic(http.ErrAbortHandler) // the caller sees that the body is incomplete
		}
		f.latest = a
	}
}
