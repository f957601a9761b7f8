package protocol

import (
	"crypto/sha256"
	"encoding/hex"
	"slices"
	"strconv"
	"strings"

	"quinto/api/cells"
	"quinto/fsm"
)

// The headers for clients that keep a copy, and a queue of edits.
const (
	// SyncHeader asks for HistoryHeader and ReplacedHeader: see ParseSync.
	SyncHeader = "Quinto-Sync"
	// HistoryHeader has the History of the state on which an answer was decided.
	HistoryHeader = "Quinto-History"
	// ReplacedHeader has the last_modified of a record before a write (0: it did not exist), a
	// space, and that after it.
	ReplacedHeader = "Quinto-Replaced"
	// FailedRequestHeader has the index of the part in which a transaction failed.
	FailedRequestHeader = "Quinto-Failed-Request"
)

// Sync is the SyncHeader of a request.
type Sync struct {
	Given bool
	// Fingerprint, unless it is "", says that the request was perhaps sent before, when the history
	// with this fingerprint was at Revision or further.
	Fingerprint string
	Revision    fsm.Revision
}

// WantsSync reports whether r has a SyncHeader.
func (r *Request) WantsSync() bool {
	_, given := r.Header["quinto-sync"]
	return given
}

// ParseSync reads the SyncHeader of r: "1", or "retry=REVISION-HISTORY". The error is a 400.
func ParseSync(r *Request) (Sync, error) {
	text, given := r.Header["quinto-sync"]
	if !given || text == "1" {
		return Sync{Given: given}, nil
	}
	id, retry := strings.CutPrefix(text, "retry=")
	digits, fingerprint, _ := strings.Cut(id, "-")
	revision, err := strconv.ParseUint(digits, 10, 63)
	if !retry || err != nil || len(fingerprint) != 2*fingerprintBytes || strings.Trim(fingerprint, "0123456789abcdef") != "" {
		return Sync{}, Invalid(FieldError{Location: "header", Name: SyncHeader, Description: "The value should be 1 or retry=REVISION-HISTORY."})
	}
	return Sync{Given: true, Fingerprint: fingerprint, Revision: fsm.Revision(revision)}, nil
}

const (
	// MaxEarlier bounds the earlier histories that clients are told of.
	MaxEarlier = 8
	// fingerprintBytes is the length of a fingerprint, before it is written in hex.
	fingerprintBytes = 4
)

// History says which changes a state is made of. A restore, and a recovery from a lost majority,
// begin a new history, which contains the old one up to some revision.
type History struct {
	Fingerprint string
	Earlier     []Earlier // the newest first
	Others      []string  // the histories of other clusters, from which buckets have moved here
}

// Earlier is a history that a later one contains up to the revision Last.
type Earlier struct {
	Fingerprint string
	Last        fsm.Revision
}

// HistoryFingerprint returns the Fingerprint of the History of v. It reads nothing.
func HistoryFingerprint(v *fsm.View) string { return fingerprint(v.ClusterID(), v.EpochBegan()) }

// fingerprint names a history by its cluster and the time when its epoch began. The cluster is not
// enough, because a recovery keeps its id. Nor are revisions: two survivors can be recovered, one
// after the other.
func fingerprint(cluster string, began fsm.Timestamp) string {
	if began != 0 {
		cluster += "/" + strconv.FormatInt(int64(began), 10)
	}
	sum := sha256.Sum256([]byte(cluster))
	return hex.EncodeToString(sum[:fingerprintBytes])
}

// HistoryOf returns the History of v. After an error of the store it has only its Fingerprint.
func HistoryOf(v *fsm.View) (History, error) {
	h := History{Fingerprint: HistoryFingerprint(v)}
	var err error
	if h.Others, err = cells.Others(v.For(nil)); err != nil || v.Revision().Epoch() == 0 {
		return h, err
	}
	epochs, err := v.For(nil).Epochs()
	if err != nil {
		return h, err
	}
	var began fsm.Timestamp // of the epoch that l ends
	for _, l := range epochs {
		h.Earlier, began = append(h.Earlier, Earlier{fingerprint(l.From, began), l.Last}), l.At
	}
	slices.Reverse(h.Earlier)
	h.Earlier = h.Earlier[:min(len(epochs), MaxEarlier)]
	return h, nil
}

// Continues reports whether h contains anything of what the history with a fingerprint did after r.
func (h History) Continues(fingerprint string, r fsm.Revision) bool {
	return fingerprint == h.Fingerprint || slices.ContainsFunc(h.Earlier, func(e Earlier) bool { return e.Fingerprint == fingerprint && r < e.Last })
}

// String returns h as clients see it: "a1b2c3d4, 0f0f0f0f=4711, 77777777=moved".
func (h History) String() string {
	text := []byte(h.Fingerprint)
	for _, e := range h.Earlier {
		text = strconv.AppendUint(append(text, ", "+e.Fingerprint+"="...), uint64(e.Last), 10)
	}
	for _, other := range h.Others {
		if !h.Continues(other, 0) { // a bucket can come back
			text = append(text, ", "+other+"=moved"...)
		}
	}
	return string(text)
}
