package clients

import (
	"bufio"
	"context"
	"io"
	"net"
	"net/http"
	"testing"
	"time"
)

// A node takes a request, and ends without an answer. The HTTP client then sends the request again
// by itself, and finds nobody: the request may have been done all the same.
func TestSentAlthoughTheDialFails(t *testing.T) {
	ln, err := net.Listen("tcp", "127.0.0.1:0")
	if err != nil {
		t.Fatal(err)
	}
	served := make(chan error, 1)
	go func() {
		served <- func() error {
			c, err := ln.Accept()
			if err != nil {
				return err
			}
			defer c.Close()
			defer ln.Close()
			in := bufio.NewReader(c)
			if _, err := http.ReadRequest(in); err != nil {
				return err
			}
			if _, err := io.WriteString(c, "HTTP/1.1 204 No Content\r\n\r\n"); err != nil {
				return err
			}
			_, err = http.ReadRequest(in)
			return err
		}()
	}()
	client := &http.Client{Transport: &http.Transport{}}
	try := func() Answer {
		ctx, cancel := context.WithTimeout(context.Background(), 10*time.Second)
		defer cancel()
		return SendHTTP(ctx, client, "http://"+ln.Addr().String(), &Request{Method: http.MethodDelete, Header: map[string]string{"Idempotency-Key": "a"}})
	}
	if a := try(); a.Status != http.StatusNoContent || !a.Sent {
		t.Fatalf("the first request: %+v", a)
	}
	if a := try(); a.Err == nil || !a.Sent {
		t.Errorf("the second request: %+v, want an error, and Sent", a)
	}
	if err := <-served; err != nil {
		t.Error(err)
	}
	if a := try(); a.Err == nil || a.Sent {
		t.Errorf("a request to nobody: %+v, want an error, and not Sent", a)
	}
}
