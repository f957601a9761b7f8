package attach_test

import (
	"fmt"
	"strings"
	"testing"
	"time"

	"quinto/api/attach/links"
	"quinto/api/plan"
	"quinto/fsm"
)

const (
	tus       = "Tus-Resumable: 1.0.0"
	pieceType = "Content-Type: application/offset+octet-stream"
)

func (s *site) create(at string, size int, name string, header ...string) answer {
	s.Helper()
	return s.do("POST", at+"/uploads", "", append([]string{tus, fmt.Sprint("Upload-Length: ", size),
		"Upload-Metadata: filename " + encode(name) + ",empty,filetype " + encode("text/csv")}, header...)...)
}

func (a answer) upload() string {
	a.t.Helper()
	return a.want(201, tus, "Upload-Expires").Header.Get("Location")
}

func from(offset int, more ...string) []string {
	return append([]string{tus, pieceType, fmt.Sprint("Upload-Offset: ", offset)}, more...)
}

// holds checks how many files the state names, and the bytes that count for the bucket.
func (s *site) holds(files int, bytes int64) {
	s.Helper()
	v, err := s.nodes[0].Cluster().View(s.Context(), fsm.Freshness{})
	s.must(err)
	defer v.Close()
	n := 0
	s.must(links.Each(v, func(*links.Row) bool { n++; return true }))
	if used, err := links.Bucket("/" + records + "r").Used(v); err != nil || n != files || used != bytes {
		s.Fatalf("%d files, %d bytes, %v", n, used, err)
	}
}

func TestAnUploadGoesOnThroughAnyNode(t *testing.T) {
	s := open(t, 3, "quinto.attachments_access = record", "quinto.read_timeout_seconds = 60")
	var text strings.Builder
	for i := range 20_000 {
		fmt.Fprintf(&text, "%05d", i)
	}
	all := text.String()
	at := s.create(attachment, len(all), "a.txt").upload()
	s.do("PATCH", at, all[:10], from(0)...).want(204, "Upload-Offset: 10\r")

	// The client has lost two connections. Their nodes notice it only after it has begun again.
	begin := func() wire { return s.announce("PATCH", at, len(all)-10, from(10)...).want(100) }
	long, short, again := begin().send(all[10:50_000]), begin().send(all[10:20_000]), begin()
	long.leave().want(400)
	short.leave().want(400)
	s.do("HEAD", at, "", tus).want(200, "Upload-Offset: 50000", "Upload-Length: 100000", "no-store", "Upload-Metadata: filename")
	s.post(part("upload", "", at)).want(409, "not complete")
	again.send(all[10:]).want(204, "Upload-Offset: 100000")
	s.holds(3, 100_000)
	s.do("GET", records+"r", "").want(404)

	form := part("upload", "", at) + part("data", "", `{"a":1}`)
	posted := s.post(form, "Idempotency-Key: k", "If-None-Match: *").want(201, `"filename":"a.txt"`, `"mimetype":"text/csv"`)
	s.post(form, "Idempotency-Key: k", "If-None-Match: *").is(201, posted.body)
	s.post(form).want(404)
	s.holds(1, 100_000)
	link := s.do("GET", "attachment-links/"+posted.field("location"), "").field("url")
	for range s.nodes {
		s.do("GET", link, "", nobody).is(200, all)
	}
}

func TestALongPatchIsCommittedInPieces(t *testing.T) {
	s, all := open(t, 1, "quinto.read_timeout_seconds = 60"), strings.Repeat("abc", 11<<20)
	at := s.create(attachment, len(all), "a.txt").upload()
	w := s.announce("PATCH", at, len(all), from(0, "Idempotency-Key: k")...).want(100).send(all[:len(all)-1])
	for end := time.Now().Add(time.Minute); s.do("HEAD", at, "", tus).Header.Get("Upload-Offset") == "0"; time.Sleep(10 * time.Millisecond) {
		if time.Now().After(end) {
			t.Fatal("nothing is committed")
		}
	}
	w.send("c").want(204, fmt.Sprint("Upload-Offset: ", len(all)))
	s.do("GET", s.post(part("upload", "", at)).file(), "").is(200, all)
}

func TestRefusalsOfTus(t *testing.T) {
	s := open(t, 1)
	s.do("OPTIONS", attachment+"/uploads", "", nobody).want(204, "Tus-Version: 1.0.0", "creation", "Tus-Max-Size: 1073741824")
	s.create(attachment, 1, "a.txt", "Tus-Resumable: 0.2.2").want(412, "Tus-Version")
	s.create(attachment, 1, "a.txt", bob).want(403)
	s.create(attachment, -1, "a.txt").want(400, "Upload-Length")
	s.create(attachment, 1<<63-1, "a.txt").want(413)
	s.create(attachment, 1, "a.exe").want(400, "extension")
	s.create(attachment, 1, "\xff.txt").want(400, "UTF-8")
	s.create(attachment, 1, "").want(400, "filename is required")
	s.create(attachment, 1, "a.txt", "Upload-Metadata: filename ?").want(400, "base64")

	at := s.create(attachment, 2, "a.txt", "Origin: http://app").want(201, "Location, Upload-Offset").upload()
	s.do("OPTIONS", at, "", nobody, "Origin: http://app", "Access-Control-Request-Method: PATCH").want(200, "Access-Control-Allow-Origin")
	s.announce("PATCH", at, 1, from(1)...).want(409)
	s.announce("PATCH", at, 3, from(0)...).want(413)
	s.announce("PATCH", at, 1, from(0, formType)...).want(415)
	s.announce("PATCH", at+"x", 1, from(0)...).want(404)
	s.do("POST", at, "ab", from(0, "X-HTTP-Method-Override: PATCH")...).want(204)
	s.do("GET", "attachments/", "").want(404) // a piece has no location

	// An upload belongs to its user and its record.
	s.do("PATCH", "buckets/b", `{"permissions":{"write":["system.Authenticated"]}}`, "Content-Type: application/json").want(200)
	s.do("HEAD", at, "", tus, bob).want(404)
	s.do("DELETE", at, "", tus, bob).want(404)
	s.post(part("upload", "", at), bob).want(404)
	s.do("POST", records+"other/attachment", part("upload", "", at)+lastLine, formType).want(404)

	for range plan.MaxJoins {
		s.post(part("upload", "", at) + part("data", "", `{"id":"other"}`)).want(400)
	}
	s.post(part("upload", "", at)).want(409, "begin again")
	s.do("DELETE", at, "", tus).want(204)
	s.holds(0, 0)

	own := "buckets/default/collections/new/records/r/attachment"
	s.do("POST", own, part("upload", "", s.create(own, 0, "a.txt").upload())+lastLine, formType).want(201, `"size":0`)
}

func TestUnfinishedUploadsCountAndExpire(t *testing.T) {
	s := open(t, 1, "quinto.attachments_bucket_bytes = 10")
	other := func(i int) string { return fmt.Sprint(records, i, "/attachment") }
	replaced := s.create(attachment, 8, "a.txt").upload()
	s.do("PATCH", replaced, "abc", from(0)...).want(204)
	s.create(other(0), 3, "a.txt").want(413, "leaves 2 bytes")
	at := s.create(attachment, 8, "a.txt").upload()
	s.do("HEAD", replaced, "", tus).want(404)
	s.do("PATCH", at, "12345678", from(0)...).want(204)
	s.post(part("upload", "", at)).want(201) // its own bytes are not in its way

	s.do("PATCH", s.create(attachment, 2, "a.txt").upload(), "a", from(0)...).want(204)
	for i := 1; i < plan.MaxResumables; i++ {
		s.create(other(i), 0, "a.txt").want(201)
	}
	s.create(other(0), 0, "a.txt").want(403, "unfinished")
	s.expire(links.ResumableTime / 2)
	s.holds(2, 10)
	s.expire(2 * links.ResumableTime)
	s.holds(1, 8)
	s.create(other(0), 2, "a.txt").want(201)
}

func TestUploadsEndWithWhatTheyWereFor(t *testing.T) {
	s := open(t, 1, "quinto.attachments_bucket_bytes = 10")
	s.do("PATCH", "buckets/b", `{"permissions":{"write":["system.Authenticated"]}}`, "Content-Type: application/json").want(200)
	at := s.create(attachment, 6, "a.txt").upload()
	s.do("PATCH", at, "abc", from(0)...).want(204)
	s.post(file("a.exe", "123456")).want(400)
	s.do("HEAD", at, "", tus).want(200)
	s.post(file("a.txt", "123456")).want(201)
	s.do("HEAD", at, "", tus).want(404)
	s.holds(1, 6)

	for _, deleted := range []string{records + "r", records[:len(records)-1]} {
		s.do("PUT", records+"r", "")
		s.create(attachment, 4, "a.txt").want(201)
		s.do("DELETE", deleted, "").want(200)
		s.holds(0, 0)
	}

	// What others do ends it a little later. What they did before it began does not.
	for _, overtake := range []func(){func() { s.post(file("a.txt", "1"), bob).want(201) }, func() { s.do("DELETE", records+"r", "", bob).want(200) }} {
		at = s.create(attachment, 6, "a.txt").upload()
		s.expire(0)
		s.do("HEAD", at, "", tus).want(200)
		overtake()
		s.expire(0)
		s.do("HEAD", at, "", tus).want(404)
	}
	s.holds(0, 0)
}

func TestUploadsEndWithTheirCollection(t *testing.T) {
	s := open(t, 1, "quinto.attachments_bucket_bytes = 10")
	kept := s.create("buckets/default/collections/new/records/r/attachment", 1, "a.txt").upload()
	for _, deleted := range []string{"buckets/b", "buckets/b/collections/c"} {
		s.create(attachment, 10, "a.txt").want(201)
		s.do("DELETE", deleted, "").want(200)
		if deleted == "buckets/b" {
			s.do("PUT", deleted, "").want(201)
		} else {
			s.expire(0)
		}
		s.do("PUT", "buckets/b/collections/c", "").want(201)
		s.expire(0)
		s.do("DELETE", s.create(records+"other/attachment", 10, "a.txt").upload(), "", tus).want(204)
	}
	s.do("HEAD", kept, "", tus).want(200)
}

// expire does what the leader will do some ms later.
func (s *site) expire(later fsm.Timestamp) {
	pass := links.Expiry{Now: s.nodes[0].Cluster().Now() + later}
	for more := true; more; {
		_, err := s.nodes[0].Write(s.Context(), func(v *fsm.View) ([]fsm.Op, error) {
			txn, again, err := pass.Step(v)
			more = again
			return txn.Ops, err
		})
		s.must(err)
	}
}
