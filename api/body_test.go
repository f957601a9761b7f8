package api

import (
	"bufio"
	"context"
	"fmt"
	"io"
	"net"
	"net/http"
	"strings"
	"sync"
	"testing"

	"quinto/api/protocol"
)

// Connections that announce a large body and send nothing take no memory from others.
func TestAnnouncedBodiesTakeNoMemory(t *testing.T) {
	s := start(t, nil)
	heads := []string{post("/v1/b", fmt.Sprintf("Content-Length: %d\r\n", s.limits().BodyBytes), ""), post("/v1/b", "Transfer-Encoding: chunked\r\n", ""),
		post("/v1/b", fmt.Sprintf("Expect: 100-continue\r\nContent-Length: %d\r\n", s.limits().BodyBytes), "")}
	for i := range 3 * bodiesInFlight {
		c, err := net.Dial("tcp", s.addr)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = c.Close() })
		if _, err := c.Write([]byte(heads[i%len(heads)])); err != nil {
			t.Fatal(err)
		}
	}
	for range 3 {
		if a := s.send(t, "POST", "/v1/b", nil, filled(s.limits().BodyBytes, 'a')); a.StatusCode != http.StatusOK {
			t.Errorf("%d: %s", a.StatusCode, a.body)
		}
	}
}

// Clients that send most of a body and then stop lose its memory to others, and are told why.
func TestMemoryForBodiesIsShared(t *testing.T) {
	s := start(t, func(o *Options) { o.Config.Limits.BodyBytes = 64 << 10 })
	refused := make(chan answer, 3*bodiesInFlight)
	var clients []net.Conn
	var wg sync.WaitGroup
	for range cap(refused) {
		c, err := net.Dial("tcp", s.addr)
		if err != nil {
			t.Fatal(err)
		}
		clients = append(clients, c)
		wg.Go(func() {
			if _, err := c.Write([]byte(post("/v1/b", "Content-Length: 65536\r\n", filled(65535, 'a')))); err != nil {
				return
			}
			head, err := http.ReadResponse(bufio.NewReader(c), nil)
			if err != nil {
				return
			}
			body, _ := io.ReadAll(head.Body) // the checks below find what is missing
			_ = head.Body.Close()
			refused <- answer{head, body}
		})
	}
	a := <-refused
	checkError(t, a, 503, 201)
	if !strings.Contains(string(a.body), bodiesLimit) {
		t.Errorf("the limit has no name: %s", a.body)
	}
	if a := s.send(t, "POST", "/v1/b", http.Header{"Authorization": {"Basic eDp5"}}, filled(65536, 'a')); a.StatusCode != http.StatusOK {
		t.Errorf("another user: %d %s", a.StatusCode, a.body)
	}
	for _, c := range clients {
		_ = c.Close()
	}
	wg.Wait()
}

// A body that is cut off between two chunks is refused: it is not a shorter body.
func TestIncompleteChunksAreRefused(t *testing.T) {
	onBothPorts(t, func(t *testing.T, s *testServer) {
		for _, sent := range []string{"2\r\n{}\r\n", "2\r\n{}", "2\r\n{}\r\n0"} {
			for _, a := range s.raw(t, post("/v1/b", "Transfer-Encoding: chunked\r\n", sent), true) {
				checkError(t, a, 400, 107)
			}
		}
		if n := len(s.service.requests()); n != 0 {
			t.Errorf("the service was asked %d times", n)
		}
		if got := s.raw(t, post("/v1/b", "Transfer-Encoding: chunked\r\n", "2\r\n{}\r\n0\r\n\r\n"), true); len(got) != 1 || got[0].StatusCode != http.StatusOK {
			t.Errorf("a whole one, and the end: %d answers", len(got))
		}
	})
}

// The memory of a large answer counts until it is sent. A client that reads slowly does not keep
// others from their answers.
func TestAnswersTakeMemory(t *testing.T) {
	s := start(t, nil)
	large := []byte(filled(answerBytes/4, 'a'))
	s.service.answer = func(context.Context, *protocol.Request) *protocol.Response {
		return &protocol.Response{Status: 200, Body: large}
	}
	for range 3 {
		if a := s.send(t, "GET", "/v1/b", nil, ""); a.StatusCode != http.StatusOK || len(a.body) != len(large) {
			t.Errorf("%d, %d bytes", a.StatusCode, len(a.body))
		}
		s.noMemoryHeld(t)
	}
	for range 6 {
		c, err := net.Dial("tcp", s.addr)
		if err != nil {
			t.Fatal(err)
		}
		t.Cleanup(func() { _ = c.Close() })
		if _, err := c.Write([]byte("GET /v1/b HTTP/1.1\r\nHost: h\r\n\r\n")); err != nil {
			t.Fatal(err)
		}
		if _, err := c.Read(make([]byte, 1)); err != nil {
			t.Fatal(err)
		}
	}
	if a := s.send(t, "GET", "/v1/b", http.Header{"Connection": {"close"}}, ""); a.StatusCode != http.StatusServiceUnavailable || !strings.Contains(string(a.body), answersLimit) {
		t.Errorf("more of the same user: %d", a.StatusCode)
	}
	// A batch is a POST and may have written something, so the answer must not say that nothing was
	// done.
	if a := s.send(t, "POST", "/v1/batch", http.Header{"Connection": {"close"}}, "{}"); a.StatusCode != http.StatusServiceUnavailable || !strings.Contains(string(a.body), "may have been done") || a.Header.Get("Retry-After") == "" {
		t.Errorf("a batch of the same user: %d %.200s", a.StatusCode, a.body)
	}
	if a := s.send(t, "GET", "/v1/b", http.Header{"Authorization": {"Basic eDp5"}}, ""); a.StatusCode != http.StatusOK || len(a.body) != len(large) {
		t.Errorf("another user: %d, %d bytes", a.StatusCode, len(a.body))
	}
}
