package main

import (
	"bufio"
	"context"
	"errors"
	"fmt"
	"io"
	"math/rand/v2"
	"net/http"
	"os/exec"
	"path/filepath"
	"sync"
	"time"

	"quinto/internal/servers"
)

const (
	statuses, references, prices, vocabulary = 5, 100_000, 1_000_000, 1000

	manyHits     = 100_000 // records with commonWords, and at most a tenth of all
	commonWords  = "brown fox"
	sharedOrders = 5
	historyShare = 10 // the history has one entry for so many records

	pastBucket = "/buckets/past" // the only one with a history
	pastPath   = pastBucket + "/collections/orders"

	valueIndexCount = 3
	valueIndexes    = `"by_email":{"fields":["email"]},"by_status":{"fields":["status"],"count":true},"by_price":{"fields":["price"]}`
	allIndexes      = valueIndexes + `,"search":{"text":["title"]}`
)

var historySettings = []string{"kinto.includes = kinto.plugins.history", "kinto.history.exclude_resources = " + bucketPath}

// orders is the number of records that queries are measured on. All servers get the same ones.
type orders int

// order is one of them. Its texts need no escapes in JSON, or between tabs.
type order struct {
	id, email, status, reference, title, note string
	price                                     int
}

var notes = sync.OnceValue(func() (all []string) {
	r := rand.New(rand.NewPCG(1, 1))
	for range 4096 {
		all = append(all, string(appendWords(nil, r, 170)))
	}
	return all
})

func (n orders) hits() int { return min(manyHits, int(n)/10) }

// at returns the i-th order.
func (n orders) at(i int) order {
	r := rand.New(rand.NewPCG(uint64(i), 2))
	o := order{id: fmt.Sprintf("o%014d", i), email: fmt.Sprintf("%016x@example.org", r.Uint64()), status: fmt.Sprint("state", i%statuses),
		reference: fmt.Sprint("ref", r.IntN(max(references, int(n)/10))), price: r.IntN(prices), note: notes()[r.IntN(len(notes()))],
		title: fmt.Sprintf("a%03d b%03d c%03d", r.IntN(vocabulary), r.IntN(vocabulary), r.IntN(vocabulary))}
	if i%(int(n)/n.hits()) == 0 {
		o.title += " " + commonWords
	}
	return o
}

func (o order) json() string {
	return fmt.Sprintf(`{"email":"%s","status":"%s","reference":"%s","price":%d,"title":"%s","note":"%s"}`, o.email, o.status, o.reference, o.price, o.title, o.note)
}

// declare replaces the indexes of a collection of quinto.
func (c *contender) declare(ctx context.Context, collection, indexes string) error {
	_, _, err := c.call(ctx, http.MethodPut, collection, []byte(`{"data":{"quinto":{"indexes":{`+indexes+`}}}}`))
	return err
}

// intoQuinto writes the orders through the API, with the indexes declared before.
func (n orders) intoQuinto(ctx context.Context, c *contender) error {
	put := func(collection string, count int) error {
		return c.putBatches(ctx, 0, count, bigBatch, func(from, to int) []byte {
			b := []byte(`{"defaults":{"method":"PUT"},"requests":[`)
			for i := from; i < to; i++ {
				o := n.at(i)
				b = fmt.Appendf(b, `{"path":"%s/records/%s","body":{"data":%s}},`, collection, o.id, o.json())
			}
			return append(b[:len(b)-1], `]}`...)
		})
	}
	if err := errors.Join(c.declare(ctx, seedPath, allIndexes), c.make(ctx, pastBucket, pastPath)); err != nil {
		return err
	}
	return errors.Join(put(seedPath, int(n)), put(pastPath, int(n)/historyShare), c.has(ctx, int(n)), n.share(ctx, c))
}

// share lets all users read a few orders.
func (n orders) share(ctx context.Context, c *contender) error {
	for i := range sharedOrders {
		if _, _, err := c.call(ctx, http.MethodPatch, seedPath+"/records/"+n.at(i).id, []byte(`{"permissions":{"read":["system.Authenticated"]}}`)); err != nil {
			return err
		}
	}
	return nil
}

// piped returns what write writes. The caller closes it.
func piped(write func(w io.Writer)) io.ReadCloser {
	r, to := io.Pipe()
	go func() {
		w := bufio.NewWriterSize(to, 1<<16)
		write(w)
		to.CloseWithError(w.Flush())
	}()
	return r
}

// Kinto's indexes are built after the rows are there, which is faster. The last one is the index
// that Kinto's documentation recommends.
const (
	beforeCopy = `SET statement_timeout = 0; SET session_replication_role = replica; SET maintenance_work_mem = '1GB';
CREATE TEMP TABLE kept AS SELECT indexname, indexdef FROM pg_indexes WHERE tablename = 'objects' AND indexname LIKE 'idx%';
SELECT 'DROP INDEX ' || indexname FROM kept \gexec
COPY objects (id, parent_id, resource_name, last_modified, data, deleted) FROM STDIN;
`
	afterCopy = `\.
SELECT indexdef FROM kept \gexec
CREATE INDEX idx_objects_data_gin ON objects USING gin (data jsonb_path_ops) WHERE resource_name = 'record' AND NOT deleted;
VACUUM ANALYZE; CHECKPOINT;
`
)

// intoKinto writes the orders and a history into Kinto's database.
func (n orders) intoKinto(ctx context.Context, c *contender, pg *servers.Postgres) error {
	script := piped(func(w io.Writer) {
		_, _ = io.WriteString(w, beforeCopy) // piped reports errors
		first := time.Now().Add(-time.Hour - time.Duration(n)*time.Millisecond).UTC()
		for i := range int(n) {
			o, at := n.at(i), first.Add(time.Duration(i)*time.Millisecond).Format("2006-01-02 15:04:05.000")
			fmt.Fprintf(w, "%s\t%s\trecord\t%s\t%s\tf\n", o.id, seedPath, at, o.json())
			if i < int(n)/historyShare {
				entry := fmt.Sprintf(`{"action":"create","resource_name":"record","uri":"%s/records/%s","collection_id":"orders","record_id":"%[2]s","target":{"data":%s}}`, pastPath, o.id, o.json())
				fmt.Fprintf(w, "%s\t%s\thistory\t%s\t%s\tf\n", o.id, pastBucket, at, entry)
			}
		}
		_, _ = io.WriteString(w, afterCopy)
	})
	return errors.Join(c.make(ctx, pastBucket), pg.SQL(ctx, "bench", script), script.Close(), n.share(ctx, c))
}

const (
	pocketOrders = `{"name":"orders","type":"base","fields":[{"name":"email","type":"text"},{"name":"status","type":"text"},{"name":"reference","type":"text"},
{"name":"price","type":"number"},{"name":"title","type":"text"},{"name":"note","type":"text"},{"name":"changed","type":"number"}]}`
	pocketLoader = `import sqlite3, sys
db = sqlite3.connect(sys.argv[1], timeout=60)
db.executescript("PRAGMA synchronous = OFF; PRAGMA cache_size = -500000")
while lines := sys.stdin.readlines(1 << 24):
    db.executemany("INSERT INTO orders (id, email, status, reference, price, title, note, changed) VALUES (?,?,?,?,?,?,?,?)",
                   (line[:-1].split("\t") for line in lines))
    db.commit()
db.executescript("""CREATE INDEX by_email ON orders (email); CREATE INDEX by_status ON orders (status, changed);
    CREATE INDEX by_price ON orders (price); ANALYZE; PRAGMA wal_checkpoint(TRUNCATE)""")`
)

// intoPocketBase writes the orders into the SQLite file below dir, with a column for each field.
func (n orders) intoPocketBase(ctx context.Context, c *contender, dir string) error {
	if _, _, err := c.call(ctx, http.MethodPost, "/collections", []byte(pocketOrders)); err != nil {
		return err
	}
	rows := piped(func(w io.Writer) {
		for i := range int(n) {
			o := n.at(i)
			fmt.Fprintf(w, "%s\t%s\t%s\t%s\t%d\t%s\t%s\t%d\n", o.id, o.email, o.status, o.reference, o.price, o.title, o.note, i)
		}
	})
	load := exec.CommandContext(ctx, "python3", "-c", pocketLoader, filepath.Join(dir, "pocketbase", "data.db"))
	load.Stdin = rows
	_, err := servers.Run(load)
	return errors.Join(err, rows.Close())
}
