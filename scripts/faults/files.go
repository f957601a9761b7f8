package main

import (
	"context"
	"crypto/sha256"
	"encoding/json"
	"errors"
	"fmt"
	"io/fs"
	"maps"
	"math/rand/v2"
	"net/http"
	"os"
	"path/filepath"
	"slices"
	"sync"
	"sync/atomic"
	"time"

	"quinto/api/attach/files"
	"quinto/internal/servers"
	"quinto/scripts/internal/clients"
	"quinto/scripts/internal/testcluster"
)

const (
	filesPath   = "/buckets/files/collections/c"
	uploaders   = 6
	uploadPause = 80 * time.Millisecond
	tidyLimit   = 45 * time.Second // for the folders to have exactly what the records name
	logBytes    = 16384            // the default of quinto.attachments_log_bytes
	noFile      = "none"           // in place of a hash
)

// fileFaults are the faults that happen while files are uploaded.
var fileFaults = []string{"kill-leader", "kill-majority", "kill-all", "pause-leader", "pause-follower", "isolate-leader",
	"wiped-disk-same-name", "remove-leader", "add-and-promote", "demote-and-promote", "transfer",
	"hung-disk-leader", "full-disk-follower", "power-cut-majority", "power-cut-all"}

// runFiles causes faults while clients upload, replace, delete and download files.
func (o *options) runFiles(ctx context.Context) error {
	if err := o.probe(); err != nil {
		return err
	}
	if err := o.build(ctx); err != nil {
		return err
	}
	o.attach = true
	all := []*fault{{name: "lose-leaders-for-good", do: loseLeader, times: 3, hold: time.Second}}
	for _, name := range fileFaults {
		all = append(all, faultNamed(name))
	}
	var rows [][]any
	var failed error
	for i, h := range all {
		if !o.only.MatchString(h.name) || ctx.Err() != nil {
			continue
		}
		c, verdict := fileCounts{}, "no violation"
		var err error
		if why := h.missing(o); why != "" {
			verdict = "skipped: " + why
		} else if c, err = o.playFiles(ctx, h, o.seed+uint64(i)); err != nil {
			verdict, failed = "FAILED: "+oneLine(err), errViolations
		}
		o.say("%s: %+v: %s", h.name, c, verdict)
		rows = append(rows, []any{h.name, c.acked, c.resumed, c.unknown, c.kept, c.backups, c.lost, c.wrong, c.leftOver, verdict})
	}
	p := &page{"# Faults with files"}
	p.text("Made by `make soak ONLY=faults-files` on %d nodes. %d clients upload, replace, delete and download files of up\n"+
		"to 600 kB through all nodes. Each node sweeps every second and deletes at the next sweep, and the leader makes a backup every 4 s. Afterwards each record\n"+
		"must have the file of its last acknowledged write, or of one with an unknown outcome. Each node's folder must have exactly these files, except small ones that are in the state. Each is downloaded\n"+
		"from each node and hashed, and each backup is verified. %d more clients send files in pieces (tus), and go on after each fault.", o.sizes[0], uploaders, resumers)
	p.table("fault | acknowledged | of these in pieces | unknown or refused | files at the end | backups | lost | wrong | left over | verdict", rows)
	return errors.Join(o.write(p), failed, ctx.Err())
}

// playFiles causes one fault in a new cluster. The other clients stay idle: their checker wants an event
// for each revision, and rows of files make none.
func (o *options) playFiles(ctx context.Context, h *fault, seed uint64) (fileCounts, error) {
	ctx, cancel := context.WithTimeout(ctx, runLimit)
	defer cancel()
	r, err := o.newRun(ctx, h, o.sizes[0], seed)
	if err == nil {
		err = r.startFiles(ctx)
	}
	if err == nil {
		err = errors.Join(r.inject(ctx), r.files.end(ctx), r.checkFiles(ctx), each(r.cluster.Nodes, noPanic))
	}
	return r.files.fileCounts, r.finish(err)
}

// loseLeader destroys the leader and its disk, while a follower lacks the newest files. Then an
// empty node takes its place.
func loseLeader(ctx context.Context, r *run) (string, func() error, error) {
	n, behind := r.leader, r.others[0]
	return n.Name, func() error {
		return errors.Join(r.change(ctx, r.others[1], true, "remove", n.Name), r.replace(ctx))
	}, errors.Join(behind.Kill(), servers.Sleep(ctx, 2*time.Second), n.Kill(), os.RemoveAll(n.Dir), behind.Start())
}

func (r *run) backups() string { return filepath.Join(r.dir, "backups") }

func (r *run) fileSettings() []string {
	return []string{"kinto.includes = kinto_attachment", "quinto.min_free_bytes = 16777216",
		"quinto.attachments_sweep_seconds = 1", "quinto.attachments_gone_hours = 0",
		"quinto.backup_to = " + r.backups(), "quinto.backup_interval_seconds = 4", "quinto.backup_keep = 1000"}
}

// fileCounts say what became of the files of a run.
type fileCounts struct{ acked, resumed, unknown, kept, backups, lost, wrong, leftOver int }

// fileLoad is the clients that upload, and what they were told.
type fileLoad struct {
	nodes   atomic.Pointer[[]*testcluster.Node]
	ended   atomic.Bool
	uploads atomic.Int64 // that were acknowledged
	wg      sync.WaitGroup

	mu sync.Mutex
	fileCounts
	// may has the hashes that each record may have: that of the last acknowledged write, and then
	// those of writes with an unknown outcome, which can arrive at any time.
	may map[string][]string
}

type attachment struct {
	Location, Hash string
	Size           int
}

func hashOf(b []byte) string { return fmt.Sprintf("%x", sha256.Sum256(b)) }

func (r *run) startFiles(ctx context.Context) error {
	for _, path := range []string{"/buckets/files", filesPath} {
		if _, err := r.put(ctx, path, ""); err != nil {
			return err
		}
	}
	l := &r.files
	l.may = map[string][]string{}
	for client := range uploaders + resumers {
		source := rand.NewChaCha8(sha256.Sum256(fmt.Append(nil, r.rand.Uint64())))
		l.wg.Go(func() {
			for i := 0; !l.ended.Load() && servers.Sleep(ctx, uploadPause) == nil; i++ {
				if client >= uploaders {
					l.resume(ctx, fmt.Sprint("r", client, "-", i), source)
					continue
				}
				// The newest few records are written again, and the older ones stay as they are.
				l.write(ctx, fmt.Sprint("r", client, "-", i/3+int(source.Uint64()%3)), source)
			}
		})
	}
	return nil
}

// write replaces or deletes the file of a record.
func (l *fileLoad) write(ctx context.Context, id string, source *rand.ChaCha8) {
	chance := rand.New(source)
	q, hash := &clients.Request{Method: http.MethodDelete, Path: filesPath + "/records/" + id, User: clients.Owner}, noFile
	kind := chance.IntN(12)
	if kind > 0 {
		q.Path += "/attachment"
	}
	if kind > 1 {
		data := make([]byte, 16+chance.IntN([]int{100, 10_000, 100_000, 600_000}[kind%4]))
		_, _ = source.Read(data) // it never fails
		q, hash = form(q.Path, `name="attachment"; filename="a.jpg"`, data), hashOf(data)
	}
	l.change(ctx, id, hash, q, chance)
}

// form returns the POST of a form with one part.
func form(path, disposition string, content []byte) *clients.Request {
	return &clients.Request{Method: http.MethodPost, Path: path, User: clients.Owner,
		Header: map[string]string{"Content-Type": "multipart/form-data; boundary=boundary"},
		Body:   fmt.Appendf(nil, "--boundary\r\nContent-Disposition: form-data; %s\r\n\r\n%s\r\n--boundary--\r\n", disposition, content)}
}

func (l *fileLoad) anyNode(chance *rand.Rand) *testcluster.Node {
	nodes := *l.nodes.Load()
	return nodes[chance.IntN(len(nodes))]
}

// change sends q, which gives a record the file with a hash, and downloads that through any node.
func (l *fileLoad) change(ctx context.Context, id, hash string, q *clients.Request, chance *rand.Rand) clients.Answer {
	a := send(ctx, l.anyNode(chance), q, tryLimit)
	acked := a.Decided() && a.Status < 300
	var got clients.Answer
	if file := (attachment{}); acked && hash != noFile && json.Unmarshal(a.Body, &file) == nil {
		l.uploads.Add(1)
		got = download(ctx, l.anyNode(chance), file, time.Second)
	}
	l.mu.Lock()
	defer l.mu.Unlock()
	if l.may[id] == nil {
		l.may[id] = []string{noFile}
	}
	if acked {
		l.acked, l.may[id][0] = l.acked+1, hash
	} else if a.Sent && !a.Decided() {
		l.unknown, l.may[id] = l.unknown+1, append(l.may[id], hash)
	}
	if got.Decided() && hashOf(got.Body) != hash && (got.Status != http.StatusNotFound || len(l.may[id]) == 1) {
		l.wrong++
	}
	return a
}

func download(ctx context.Context, n *testcluster.Node, file attachment, limit time.Duration) clients.Answer {
	return send(ctx, n, &clients.Request{Method: http.MethodGet, Path: "/attachments/" + file.Location, User: clients.Owner}, limit)
}

// end stops the clients once they have shown that uploads work again.
func (l *fileLoad) end(ctx context.Context) error {
	defer l.wg.Wait()
	defer l.ended.Store(true)
	before := l.uploads.Load()
	return until(ctx, func() error {
		l.mu.Lock()
		defer l.mu.Unlock()
		if l.uploads.Load() == before || l.resumed == 0 {
			return errors.New("no upload is acknowledged after the fault, or none in pieces")
		}
		return nil
	})
}

// checkFiles compares what the clients were told with the records, and those with each node's
// folder and downloads.
func (r *run) checkFiles(ctx context.Context) error {
	l, nodes := &r.files, slices.DeleteFunc(slices.Clone(r.cluster.Nodes), func(n *testcluster.Node) bool { return !n.Running() })
	if err := r.cluster.WaitReady(ctx, nodes...); err != nil || len(nodes) < r.o.sizes[0] {
		return errors.Join(fmt.Errorf("%d nodes run", len(nodes)), err)
	}
	if _, err := r.cluster.SameState(ctx); err != nil {
		return err
	}
	named, err := l.records(ctx, nodes[0])
	if err != nil {
		return err
	}
	stored, err := inFolders(nodes, named)
	if err != nil {
		return err
	}
	tidy, cancel := context.WithTimeout(ctx, tidyLimit)
	defer cancel()
	err = each(nodes, func(n *testcluster.Node) error {
		var lacking, others []string
		err := until(tidy, func() (err error) {
			if lacking, others, err = compareFolder(n, stored); len(lacking)+len(others) > 0 {
				return fmt.Errorf("%s lacks %.8s, and has %s left over", n.Name, lacking, others)
			}
			return err
		})
		l.lost, l.leftOver = l.lost+len(lacking), l.leftOver+len(others)
		for _, file := range named {
			if a := download(ctx, n, file, tryLimit); a.Status != http.StatusOK || a.Err != nil {
				l.lost++
			} else if hashOf(a.Body) != file.Hash {
				l.wrong++
			}
		}
		return err
	})
	archives, _ := filepath.Glob(filepath.Join(r.backups(), "*.backup")) // the pattern is valid
	for _, archive := range archives {
		err = errors.Join(err, tool(r.o.quinto, "backup", "verify", archive))
	}
	if l.kept, l.backups = len(named), len(archives); l.lost+l.wrong > 0 || l.kept == 0 || l.backups == 0 {
		err = errors.Join(fmt.Errorf("files: %+v", l.fileCounts), err)
	}
	return err
}

// records returns the files of all records by their hashes. A record that has another one than
// it may have counts as lost.
func (l *fileLoad) records(ctx context.Context, n *testcluster.Node) (map[string]attachment, error) {
	var list struct {
		Data []struct {
			ID         string
			Attachment *attachment
		}
	}
	a := send(ctx, n, &clients.Request{Method: http.MethodGet, Path: filesPath + "/records", User: clients.Owner}, tryLimit)
	if a.Status != http.StatusOK || a.Next != "" || json.Unmarshal(a.Body, &list) != nil {
		return nil, errors.Join(fmt.Errorf("the records with files: %d %.200s", a.Status, a.Body), a.Err)
	}
	named, has := map[string]attachment{}, map[string]string{}
	for id := range l.may {
		has[id] = noFile
	}
	for _, record := range list.Data {
		if file := record.Attachment; file != nil {
			named[file.Hash], has[record.ID] = *file, file.Hash
		}
	}
	for id, hash := range has {
		if !slices.Contains(l.may[id], hash) {
			l.lost++
		}
	}
	return named, nil
}

// inFolders returns the files that each node must have in its folder: all but the small ones that no
// node has there. Those can only be downloaded if they are in the state.
func inFolders(nodes []*testcluster.Node, named map[string]attachment) (map[string]attachment, error) {
	stored, lacked := maps.Clone(named), map[string]int{}
	for _, n := range nodes {
		lacking, _, err := compareFolder(n, named)
		if err != nil {
			return nil, err
		}
		for _, hash := range lacking {
			if lacked[hash]++; lacked[hash] == len(nodes) && named[hash].Size <= logBytes {
				delete(stored, hash)
			}
		}
	}
	return stored, nil
}

// compareFolder returns the hashes that a node's folder lacks, and the paths of all else in it.
func compareFolder(n *testcluster.Node, named map[string]attachment) (lacking, others []string, err error) {
	left := maps.Clone(named)
	err = fs.WalkDir(os.DirFS(filepath.Join(n.Dir, files.FolderName)), ".", func(path string, e fs.DirEntry, err error) error {
		if err != nil || e.IsDir() {
			return err
		}
		hash := files.File{Name: e.Name()}.Hash()
		if _, ok := left[hash]; ok && filepath.Dir(path) == hash[:2] {
			delete(left, hash)
		} else {
			others = append(others, path)
		}
		return nil
	})
	return slices.Collect(maps.Keys(left)), others, err
}
