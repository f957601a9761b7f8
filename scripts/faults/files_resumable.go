package main

import (
	"bytes"
	"context"
	"encoding/base64"
	"fmt"
	"math/rand/v2"
	"net/http"

	"quinto/internal/servers"
	"quinto/scripts/internal/clients"
)

const (
	resumers       = 2
	resumableBytes = 400_000 // at most
	pieceBytes     = 100_000 // at most; some travel with the request to hold them, others are pulled
)

// resumer is a client of tus that sends each request through any node.
type resumer struct {
	*fileLoad
	chance *rand.Rand
}

// resume sends a file in pieces, and attaches it to a new record.
func (l *fileLoad) resume(ctx context.Context, id string, source *rand.ChaCha8) {
	c, path := resumer{l, rand.New(source)}, filesPath+"/records/"+id+"/attachment"
	data := make([]byte, 16+c.chance.IntN(resumableBytes))
	_, _ = source.Read(data) // it never fails
	// Only once: a try that arrives late would replace the upload of the next.
	upload := c.try(ctx, http.MethodPost, path+"/uploads", nil, map[string]string{
		"Upload-Length":   fmt.Sprint(len(data)),
		"Upload-Metadata": "filename " + base64.StdEncoding.EncodeToString([]byte("a.jpg")),
	}).Location
	if upload == "" {
		return
	}
	var a clients.Answer
	kept := c.sendPieces(ctx, upload, data)
	if kept {
		a = l.change(ctx, id, hashOf(data), form(path, `name="upload"`, []byte(upload)), c.chance)
	}
	if !a.Decided() {
		c.insist(ctx, http.MethodDelete, upload) // or its pieces would count as left over
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if a.Status == http.StatusCreated {
		l.resumed++
	} else if !kept || a.Decided() || bytes.Contains(a.Body, []byte("No intact copy")) {
		l.lost++
	}
}

// sendPieces goes on through all faults. It returns false if a node forgets acknowledged bytes.
func (c resumer) sendPieces(ctx context.Context, upload string, data []byte) bool {
	for at := 0; at < len(data) && servers.Sleep(ctx, uploadPause) == nil; {
		piece := data[at:min(len(data), at+1+c.chance.IntN(pieceBytes))]
		a := c.try(ctx, http.MethodPatch, upload, piece, map[string]string{
			"Upload-Offset": fmt.Sprint(at), "Content-Type": "application/offset+octet-stream",
		})
		if a.Status != http.StatusNoContent {
			a = c.insist(ctx, http.MethodHead, upload)
		}
		if a.Status >= http.StatusBadRequest || a.Offset < at {
			return false
		}
		at = a.Offset
	}
	return true
}

func (c resumer) try(ctx context.Context, method, path string, body []byte, header map[string]string) clients.Answer {
	header["Tus-Resumable"] = "1.0.0"
	q := &clients.Request{Method: method, Path: path, Body: body, Header: header, User: clients.Owner}
	return send(ctx, c.anyNode(c.chance), q, tryLimit)
}

// insist tries until a node decides, or ctx ends.
func (c resumer) insist(ctx context.Context, method, upload string) (a clients.Answer) {
	for !a.Decided() && servers.Sleep(ctx, uploadPause) == nil {
		a = c.try(ctx, method, upload, nil, map[string]string{})
	}
	return a
}
