package attach_test

import (
	"io"
	"math/rand/v2"
	"net/http"
	"path/filepath"
	"runtime"
	"strings"
	"testing"
	"time"

	"github.com/cockroachdb/pebble/v2/vfs"
)

// stored returns the files on the disks, also temporary ones.
func (s *site) stored() []string {
	all, err := filepath.Glob(filepath.Join(s.dir, "data*", "files", "*", "*"))
	s.must(err)
	return all
}

func TestForms(t *testing.T) {
	s := open(t, 1, "kinto.attachment.max_size_bytes = 10")
	good, large := file("a.txt", "0123456789"), strings.Repeat(" ", 2<<20)+"{}"
	for parts, want := range map[string]string{
		part("data", "", "{}"):        "Attachment missing.",
		part("attachment", "", "a"):   "body: Filename is required.",
		file("a/..", "a"):             "body: Filename is required.",
		file("a.txt", "0123456789ab"): "body: File size (12 bytes) exceeds the limit (10 bytes).",
		file("a.exe", "0123456789a"):  "File size (11 bytes)",
		good + file("a.exe", "a"):     "body: File extension is not allowed.",
		strings.Repeat(good, 9):       "A form may have 8 parts",
		file(large, "a"):              "bytes of headers",
		good + part("foo", "", "a"):   "body: 'foo' not in ('data', 'permissions')",
		good + "--x\r\nno header\r\n": "not well formed",

		strings.Repeat("\r\n", 1<<20) + good:                "bytes of headers",
		part("foo", "", "a") + good + part("data", "", "{"): "body: data is not valid JSON",
		good + part("data", `; filename="d"`, "{}"):         "body: 'data' field should be passed as form data, not files",
	} {
		s.post(parts).want(400, want)
	}
	s.post(good+part("data", "", large)+part("permissions", "", large)).want(413, "quinto.limit_body_bytes")
	whole := good + part("data", "", `{"a":1}`) + "--x--"
	for end := range len(whole) {
		s.do("POST", attachment, whole[:end], formType).want(400)
	}
	if left := s.stored(); len(left) > 0 {
		t.Errorf("refused forms have left %v", left)
	}
	s.do("POST", attachment, whole, formType).want(201, `"size":10`)
	s.post(file("a.exe", "a")+file(`../c:\dir\b.txt`, "")+part("data", "", large)).want(200, `"filename":"b.txt"`, `"size":0`)
	s.do("POST", attachment, strings.ReplaceAll(whole, "--x", "--=_x"), "Content-Type: multipart/form-data; boundary==_x").want(200)
	s.do("GET", records+"r", "").want(200, `"a":1`)
}

func TestRefusalsComeBeforeTheBody(t *testing.T) {
	s := open(t, 1, "quinto.attachments_user_bytes = 1000000")
	s.announce("POST", attachment, 1000, formType, nobody, "Origin: http://app").want(401)
	s.announce("POST", attachment, 1000, formType, bob, "Origin: http://app").want(403, "Access-Control-Allow-Origin: *")
	s.announce("POST", "buckets/b/collections/none/records/r/attachment", 1000, formType).want(404)
	s.announce("POST", attachment, 1000, formType, `If-Match: "1"`).want(412)
	s.announce("POST", attachment, 1000).want(400, "Content-Type should be multipart/form-data")
	s.announce("POST", attachment, 1000, "Content-Type: multipart/form-data").want(400, "Invalid boundary in multipart form: b''")
	s.announce("POST", attachment, 2<<30, formType).want(413, "quinto.attachments_max_bytes")
	s.announce("POST", attachment, 6<<20, formType).want(413, "quinto.attachments_user_bytes")
	s.announce("DELETE", attachment, 6<<20).want(413, "quinto.limit_body_bytes")

	// What the head does not show is refused long before the end. The rest is no request.
	hidden := strings.Repeat("DELETE /v1/buckets/b HTTP/1.1\r\nHost: h\r\n"+alice+"\r\n\r\n", 15000)
	for name, status := range map[string]int{"a.exe": 400, "a.txt": 413} {
		w := s.announce("POST", attachment, 4<<20, formType).want(100).send(file(name, hidden)).want(status).leave()
		if rest, _ := io.ReadAll(w.answers); len(rest) > 0 {
			t.Errorf("another answer: %s", rest)
		}
	}
	s.do("GET", "buckets/b", "").want(200)
}

func TestAFileThatDoesNotFitIsNotSent(t *testing.T) {
	s := open(t, 1, "quinto.attachments_max_bytes = 1099511627776")
	if free, err := vfs.Default.GetDiskUsage(s.dir); err != nil || free.AvailBytes > 1<<39 {
		t.Skip("the disk may have room for the largest file")
	}
	s.announce("POST", attachment, 1<<40, formType).want(507)
	s.create(attachment, 1<<40, "a.txt").want(507)
}

func TestUploadsShareTheSlots(t *testing.T) {
	s := open(t, 1, "quinto.attachments_uploads = 4", "quinto.read_timeout_seconds = 60")
	body := file("a.txt", "a") + lastLine
	begin := func(user string) wire {
		return s.announce("POST", "buckets/default/collections/c/records/r/attachment", len(body), formType, user)
	}
	first, second := begin(alice).want(100), begin(alice).want(100)
	begin(alice).want(503, "quinto.attachments_uploads", "Retry-After")
	begin(bob).want(100).send(body).want(201)
	first.send(body).want(201)
	begin(alice).want(100).send(body).want(200)
	second.send(body).want(200)
}

func TestFilesAreNotKeptInMemory(t *testing.T) {
	const size = 96 << 20
	s := open(t, 1)
	head, tail, _ := strings.Cut(file("a.txt", "|")+lastLine, "|")
	body := io.MultiReader(strings.NewReader(head), io.LimitReader(rand.NewChaCha8([32]byte{}), size), strings.NewReader(tail))
	var before, after runtime.MemStats
	runtime.ReadMemStats(&before)
	at := s.read(http.DefaultClient.Do(s.request("POST", attachment, body, []string{formType}))).want(201).file() //nolint:bodyclose // read does
	got, err := http.Get(s.next(at))
	s.must(err)
	defer func() { _ = got.Body.Close() }()
	n, err := io.Copy(io.Discard, got.Body)
	runtime.ReadMemStats(&after)
	if used := after.TotalAlloc - before.TotalAlloc; err != nil || n != size || used > size/2 {
		t.Errorf("%d bytes came back, %d were allocated, %v", n, used, err)
	}
}

func TestSlowUploadsKeepNobodyOut(t *testing.T) {
	s := open(t, 1, "quinto.attachments_uploads = 4", "quinto.read_timeout_seconds = 60")
	own, body := "buckets/default/collections/c/records/r/attachment", file("a.txt", "a")+lastLine
	var slow []wire
	for _, user := range []string{alice, alice, bob, "Authorization: Basic " + encode("carol:c")} {
		slow = append(slow, s.announce("POST", own, len(body), formType, user).want(100))
	}
	for end := time.Now().Add(time.Minute); s.do("POST", own, body, formType, "Authorization: Basic "+encode("dave:d")).StatusCode != http.StatusCreated; {
		if time.Now().After(end) {
			t.Fatal("there is no slot for dave")
		}
	}
	slow[2].send(body).want(201)
	slow[3].send(body).want(201)
	ended := make(chan string, 2)
	for _, w := range slow[:2] {
		go func() { line, _ := w.answers.ReadString('\n'); ended <- line }()
	}
	if line := <-ended; !strings.Contains(line, " 503 ") {
		t.Errorf("one of alice's uploads got %q", line)
	}
}

func TestOtherSitesCannotUseARememberedPassword(t *testing.T) {
	const other, far, form = "Origin: https://other", "Sec-Fetch-Site: cross-site", "Sec-Fetch-Mode: navigate"
	s, body := open(t, 1), file("a.txt", "a")
	s.post(body, other, far, form).want(403, "another site")
	s.post(body, other, far, "Sec-Fetch-Mode: no-cors").want(403)
	s.post(body, other, far, "Sec-Fetch-Mode: cors", "Sec-Fetch-Storage-Access: active").want(403)
	s.post(body, other, "Upgrade-Insecure-Requests: 1").want(403)
	s.post(body, other, far, "Sec-Fetch-Mode: cors").want(403)                            // Firefox, with credentials
	s.post(body, other).want(403)                                                         // any browser without TLS
	s.post(body, other, far, "Sec-Fetch-Mode: cors", "X-Requested-With: fetch").want(201) // an application
	s.post(body, "Sec-Fetch-Site: same-origin", form).want(200)
	s.post(body, other, far, form, nobody).want(401)
}
