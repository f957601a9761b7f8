package api

import (
	"errors"
	"io"
	"net"
	"os"
	"sync"
	"testing"
	"testing/synctest"
	"time"
)

// pair returns a connection as the server has it, with deadlines of ten seconds, and its client.
func pair(t *testing.T) (c *countedConn, client net.Conn) {
	t.Helper()
	server, client := net.Pipe()
	t.Cleanup(func() { _, _ = server.Close(), client.Close() })
	c = &countedConn{Conn: server, listener: &countedListener{}}
	if err := c.SetDeadline(time.Now().Add(10 * time.Second)); err != nil {
		t.Fatal(err)
	}
	return c, client
}

// drip sends n bytes, one every 8 seconds. done ends it.
func drip(client net.Conn, n int) (done func()) {
	var wg sync.WaitGroup
	wg.Go(func() {
		for range n {
			time.Sleep(8 * time.Second)
			if _, err := client.Write([]byte("a")); err != nil {
				return
			}
		}
	})
	return func() {
		_ = client.Close()
		wg.Wait()
	}
}

func TestSlowClientsGetTimeButSilentOnesDoNot(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, client := pair(t)
		begun := time.Now()
		defer drip(client, 5)()
		got, err := io.ReadAll(c)
		if len(got) != 5 || !errors.Is(err, os.ErrDeadlineExceeded) || time.Since(begun) != 50*time.Second {
			t.Errorf("%q, %v after %s", got, err, time.Since(begun))
		}
	})
}

func TestConnectionsThatHardlySendAreClosed(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, client := pair(t)
		begun := time.Now()
		defer drip(client, 100)()
		if _, err := io.ReadAll(c); !errors.Is(err, os.ErrDeadlineExceeded) || time.Since(begun).Round(time.Second) != slowGrace {
			t.Errorf("%v after %s", err, time.Since(begun))
		}
	})
}

func TestSlowReadersHaveTime(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, client := pair(t)
		read := make(chan int)
		go func() {
			n, buffer := 0, make([]byte, 1000)
			for range 20 { // 100 seconds
				time.Sleep(5 * time.Second)
				m, _ := client.Read(buffer)
				n += m
			}
			read <- n
		}()
		if n, err := c.Write(make([]byte, 20_000)); n != 20_000 || err != nil {
			t.Errorf("%d bytes, %v", n, err)
		}
		if n := <-read; n != 20_000 {
			t.Errorf("%d bytes came", n)
		}
		begun := time.Now()
		if _, err := c.Write([]byte("a")); !errors.Is(err, os.ErrDeadlineExceeded) {
			t.Errorf("nobody reads: %v", err)
		}
		if waited := time.Since(begun); waited > 10*time.Second {
			t.Errorf("waited %s", waited)
		}
	})
}

// When the server shuts down, it waits no longer for a slow client than for a silent one.
func TestNoMoreTimeAtTheEnd(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, client := pair(t)
		begun := time.Now()
		c.listener.closed.Store(true)
		defer drip(client, 3)()
		if _, err := io.ReadAll(c); !errors.Is(err, os.ErrDeadlineExceeded) || time.Since(begun) != 10*time.Second {
			t.Errorf("%v after %s", err, time.Since(begun))
		}
	})
}

func TestHugeTransfersStillGetTime(t *testing.T) {
	var p progress
	p.start(time.Now().Add(time.Hour))
	for gib := range 2000 {
		p.moved(1 << 30)
		if _, ok := p.extension(); !ok {
			t.Fatalf("no more time after %d GiB", gib+1)
		}
	}
}

func TestASlowDiskIsNotTheSilenceOfTheClient(t *testing.T) {
	synctest.Test(t, func(t *testing.T) {
		c, client := pair(t)
		defer drip(client, 1)()
		time.Sleep(30 * time.Second)
		body := &transfer{conn: c, body: c, length: 2}
		if n, err := body.Read(make([]byte, 2)); n != 1 || err != nil {
			t.Errorf("%d bytes, %v", n, err)
		}
		if _, err := body.Read(make([]byte, 2)); !errors.Is(err, errSlow.Error) {
			t.Errorf("now the client is silent: %v", err)
		}
	})
}
