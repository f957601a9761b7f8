package protocol

import (
	"net/http"
	"strconv"
	"time"

	"quinto/fsm"
)

// RevisionHeader has the revision that an answer shows or made. In a request it is the token of a
// session read.
const RevisionHeader = "Quinto-Revision"

// StalenessHeader says how old an answer can be, in ms. It has every write that was acknowledged longer
// than that before the request.
const StalenessHeader = "Quinto-Staleness"

// MaxStalenessHeader is the highest StalenessHeader that a client accepts.
const MaxStalenessHeader = "Quinto-Max-Staleness"

// QueryHeader says how a list was read, and how many rows that took.
const QueryHeader = "Quinto-Query"

// A client says with one of these how fresh an answer has to be: linearizable, session or stale.
const (
	ConsistencyHeader = "Quinto-Consistency"
	ConsistencyParam  = "_consistency"
)

// SignatureParam makes the URL of a file a signed link. It has the end of the link, in seconds since
// 1970, a dot, and the signature.
const SignatureParam = "_signature"

// ContentTypeJSON is the Content-Type of almost all answers.
var ContentTypeJSON = HeaderField{"Content-Type", JSON}

// Stamp returns ETag and Last-Modified for a time in milliseconds.
func Stamp(t fsm.Timestamp) []HeaderField {
	return AppendStamp(make([]HeaderField, 0, 5), t)
}

// AppendStamp appends ETag and Last-Modified for a time in milliseconds.
func AppendStamp(fields []HeaderField, t fsm.Timestamp) []HeaderField {
	etag := make([]byte, 0, 24)
	etag = append(etag, '"')
	etag = strconv.AppendInt(etag, int64(t), 10)
	etag = append(etag, '"')
	date := time.UnixMilli(int64(t)).UTC().Format(http.TimeFormat)
	return append(fields, HeaderField{"ETag", string(etag)}, HeaderField{"Last-Modified", date})
}

// maxCacheSeconds bounds how far Expires lies ahead: a hundred years.
const maxCacheSeconds = 100 * 365 * 24 * 3600

// NoStore forbids caching. Kinto sends no Expires with it.
var NoStore = HeaderField{"Cache-Control", "no-cache, no-store"}

// CacheFor returns the headers that let clients cache an answer for some seconds, in the words of
// Kinto's framework. 0 seconds forbid it.
func CacheFor(seconds int64, now fsm.Timestamp) []HeaderField {
	until := time.UnixMilli(int64(now)).Add(time.Duration(min(seconds, maxCacheSeconds)) * time.Second)
	expires := HeaderField{"Expires", until.UTC().Format(http.TimeFormat)}
	if seconds == 0 {
		return []HeaderField{{"Cache-Control", "max-age=0, must-revalidate, no-cache, no-store"}, expires, {"Pragma", "no-cache"}}
	}
	return []HeaderField{{"Cache-Control", "max-age=" + strconv.FormatInt(seconds, 10)}, expires}
}
