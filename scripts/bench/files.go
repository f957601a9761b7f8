package main

import (
	"bytes"
	"context"
	"crypto/sha256"
	"encoding/base64"
	"encoding/hex"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"strings"
	"time"

	"github.com/valyala/fasthttp"

	"quinto/internal/servers"
	"quinto/scripts/internal/testcluster"
)

const (
	smallFileBytes = 10_000
	largeFileBytes = 2 << 30
	fileConns      = 16
	besideBytes    = 1 << 20 // of the files that are uploaded while somebody else writes records
	closeRounds    = 3       // times as many rounds where the difference is no larger than the noise

	formType = "multipart/form-data; boundary=end-of-the-file"
	formHead = "--end-of-the-file\r\nContent-Disposition: form-data; name=\"attachment\"; filename=\"a.jpg\"\r\n\r\n"
	formTail = "\r\n--end-of-the-file--\r\n"

	fileMemoryAim = 100 // MB
	besideAim     = 0.9
)

// noise returns size bytes that cannot be compressed, always the same.
func noise(size int64) io.Reader { return io.LimitReader(rand.NewChaCha8([32]byte{}), size) }

func formOf(file io.Reader) io.Reader {
	return io.MultiReader(strings.NewReader(formHead), file, strings.NewReader(formTail))
}

// uploads returns an operation that creates a record with a file. ID in uri stands for a new id.
func uploads(uri string, size int64) operation {
	body, _ := io.ReadAll(formOf(noise(size))) // cannot fail
	return func(r *rand.Rand, req *fasthttp.Request) check {
		post(req, strings.Replace(uri, "ID", recordID(r.Int()), 1), body)
		req.Header.SetContentType(formType)
		return func(status int, body []byte) error {
			if status/100 != 2 || !bytes.Contains(body, []byte(".jpg")) {
				return wrong(status, body)
			}
			return nil
		}
	}
}

// plainCopy writes files to a folder so that they survive a power cut.
type plainCopy struct {
	dir  string
	size int64
}

func (c plainCopy) do(*rand.Rand) error {
	file, err := os.CreateTemp(c.dir, "copy")
	if err != nil {
		return err
	}
	_, err = io.Copy(file, noise(c.size))
	if err = errors.Join(err, file.Sync(), file.Close()); err != nil {
		return err
	}
	dir, err := os.Open(c.dir)
	if err != nil {
		return err
	}
	return errors.Join(dir.Sync(), dir.Close())
}

func (plainCopy) close() {}

// measureFiles measures attachments: one large file, many small ones, and what they cost others.
func measureFiles(ctx context.Context, o options, dir string) (_ *part, err error) {
	var all []*contender
	defer func() { err = errors.Join(err, stopAll(all)) }()
	program, err := servers.Tool(ctx, ".", "pocketbase")
	if err != nil {
		return nil, err
	}
	for _, n := range []int{nodes, 1} {
		c, err := startQuinto(ctx, testcluster.Options{Binary: o.quinto, Dir: filepath.Join(dir, fmt.Sprint("quinto", n)), Nodes: n, Settings: []string{
			"kinto.includes = kinto_attachment", fmt.Sprint("quinto.attachments_max_bytes = ", int64(largeFileBytes)),
		}})
		if err != nil {
			return nil, err
		}
		all = append(all, c)
	}
	pocket, err := startPocketBase(ctx, program, dir)
	if err != nil {
		return nil, err
	}
	all = append(all, pocket)
	p := &part{title: "Uploads and downloads", how: fmt.Sprintf("%d interleaved rounds, cells of %s; medians (least..most). All nodes and the client share the processors and one disk. "+
		"quinto and the plain copy sync what they acknowledge.", o.rounds, o.time)}
	if err := p.largeFile(ctx, o, all[0], dir); err != nil {
		return nil, err
	}
	if err := p.besideUploads(ctx, o, all[0]); err != nil {
		return nil, err
	}
	return p, p.smallFiles(ctx, o, all[0], all[1], pocket, dir)
}

func (p *part) smallFiles(ctx context.Context, o options, three, one, pocket *contender, dir string) error {
	attach := uploads(recordsOf(loadPath)+"/ID/attachment", smallFileBytes)
	names := []string{"quinto, three nodes", "quinto, one node", "PocketBase", "plain copy"}
	cells := make([][]cell, len(names))
	var steps []step
	for i, ld := range []load{
		{on: three, op: attach},
		{on: one, op: attach},
		{on: pocket, op: uploads("http://bench/api/collections/files/records", smallFileBytes)},
		{on: &contender{}, open: func(int) (session, error) { return plainCopy{dir, smallFileBytes}, nil }},
	} {
		ld.conns, ld.time = fileConns, o.time
		steps = append(steps, step{names[i], func() (cell, error) { return ld.run(ctx) }, &cells[i]})
	}
	if err := takeRounds(ctx, o.rounds, steps); err != nil {
		return err
	}
	p.table(fmt.Sprintf("files of %d B, %d connections", smallFileBytes, fileConns), "/s", "p50 / p99 ms", "CPU ms", "errors", "ratio to PocketBase", "to the plain copy")
	for i, c := range cells {
		p.row(names[i], over(c, rate), latencies(c...), rounded(over(c, processor).median), failures(c), ratio(c, cells[2], rate), ratio(c, cells[3], rate))
	}
	p.chart("files a second", 1, 1)
	times := ratio(cells[0], cells[2], rate)
	p.aim(times.median >= 1, times, "small files on three nodes: ≥ the pace of PocketBase on one")
	prepare := func(context.Context, *contender, int) (operation, error) { return attach, nil }
	spent, err := three.profile(ctx, o, workload{name: "upload", what: "a small file, three nodes", prepare: prepare}, fileConns, 0)
	if err == nil {
		p.profiles([]profiled{spent})
	}
	return err
}

// besideUploads measures the creates of one user, alone and while another one uploads.
func (p *part) besideUploads(ctx context.Context, o options, c *contender) error {
	const photos = "/buckets/other/collections/photos"
	other := *c
	other.auth = "Basic " + base64.StdEncoding.EncodeToString([]byte("other:other"))
	if err := other.make(ctx, "/buckets/other", photos); err != nil {
		return err
	}
	creates := func() (cell, error) { return c.measure(ctx, workloadNamed("create"), fileConns, o.time, 0) }
	files := load{on: &other, conns: nodes, time: o.time + o.time/warmUpShare, op: uploads(recordsOf(photos)+"/ID/attachment", besideBytes)}
	var alone, beside, uploaded []cell
	err := takeRounds(ctx, closeRounds*o.rounds, []step{{"creates alone", creates, &alone}, {"creates beside uploads", func() (cell, error) {
		done := make(chan error, 1)
		go func() {
			sent, err := files.run(ctx)
			uploaded = append(uploaded, sent)
			done <- errors.Join(err, sent.clean())
		}()
		measured, err := creates()
		return measured, errors.Join(err, <-done)
	}, &beside}})
	if err != nil {
		return err
	}
	p.table(fmt.Sprintf("create one record, %d connections, %d rounds", fileConns, len(alone)), "/s", "p50 / p99 ms", "errors")
	p.row("alone", over(alone, rate), latencies(alone...), failures(alone))
	p.row(fmt.Sprintf("while another user uploads files of %d MiB to all nodes as fast as they take them", besideBytes>>20), over(beside, rate), latencies(beside...), failures(beside))
	p.row("these uploads", over(uploaded, rate), latencies(uploaded...), failures(uploaded))
	p.chart("operations a second", 1, 1)
	kept := ratio(beside, alone, rate)
	p.aim(kept.median >= besideAim, kept, "others keep ≥ %.1f of their writes", besideAim)
	return nil
}

// largeFile uploads one file, and downloads it from every node. The nodes must be new, so that
// the peak of their memory is that of the transfer.
func (p *part) largeFile(ctx context.Context, o options, c *contender, dir string) error {
	size := int64(largeFileBytes)
	if o.small {
		size /= 32
	}
	p.table(fmt.Sprintf("one file of %d MiB", size>>20), "MB/s")
	timed := func(what string, do func() error) error {
		begun := time.Now()
		err := do()
		p.row(what, rounded(float64(size)/1e6/time.Since(begun).Seconds()))
		return err
	}
	var answer bytes.Buffer
	var file struct{ Location string }
	sent := sha256.New()
	err := errors.Join(timed("plain copy", func() error { return plainCopy{dir, size}.do(nil) }), timed("upload to three nodes", func() error {
		return c.stream(ctx, 0, http.MethodPost, loadPath+"/records/large/attachment", formOf(io.TeeReader(noise(size), sent)), &answer)
	}))
	if err = errors.Join(err, json.Unmarshal(answer.Bytes(), &file)); err != nil {
		return err
	}
	for i := range c.Nodes {
		got := sha256.New()
		err := timed(fmt.Sprint("download from node ", i+1), func() error { return c.stream(ctx, i, http.MethodGet, "/attachments/"+file.Location, nil, got) })
		if err != nil {
			return err
		}
		if !bytes.Equal(got.Sum(nil), sent.Sum(nil)) {
			return fmt.Errorf("node %d sent another file, with the hash %s", i+1, hex.EncodeToString(got.Sum(nil)))
		}
	}
	p.chart("MB/s", 1, 1)
	var most int64
	for _, n := range c.Nodes {
		most = max(most, servers.Memory(n.PID(), "VmHWM")/1e6)
	}
	p.aim(most > 0 && most <= fileMemoryAim, fmt.Sprintf("%d MB", most), "%d MiB up and down: peak memory of each node ≤ %d MB", size>>20, fileMemoryAim)
	return nil
}

// stream sends a request to one node, and holds neither its body nor its answer in memory.
func (c *contender) stream(ctx context.Context, node int, method, path string, form io.Reader, answer io.Writer) error {
	ctx, cancel := context.WithTimeout(ctx, 10*callTimeout)
	defer cancel()
	req, err := http.NewRequestWithContext(ctx, method, "http://"+c.Addrs[node]+c.api+path, form)
	if err != nil {
		return err
	}
	req.Header = http.Header{"Authorization": {c.auth}, "Content-Type": {formType}}
	resp, err := http.DefaultClient.Do(req)
	if err != nil {
		return err
	}
	defer resp.Body.Close()
	if resp.StatusCode/100 != 2 {
		body, _ := io.ReadAll(resp.Body) // the status is enough
		return wrong(resp.StatusCode, body)
	}
	_, err = io.Copy(answer, resp.Body)
	return err
}
