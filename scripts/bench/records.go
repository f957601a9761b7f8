package main

import (
	"crypto/md5"
	"math/rand/v2"
	"strconv"
	"uuid"
)

// recordBytes is the approximate size of one record's JSON.
const recordBytes = 300

// recordID returns the id of the i-th seeded record. The ids are spread like random UUIDs.
func recordID(i int) string {
	sum := md5.Sum(strconv.AppendInt(nil, int64(i), 10))
	sum[6], sum[8] = 0x40|sum[6]&0x0f, 0x80|sum[8]&0x0f // version and variant of a UUID
	return uuid.UUID(sum).String()
}

// appendRecord appends the data of the i-th record: a JSON object of recordBytes, which is
// always the same for the same i. Its text does not compress as well as repeated text would.
// PostgreSQL's COPY needs no escapes for it.
func appendRecord(to []byte, i int) []byte {
	r := rand.New(rand.NewPCG(uint64(i), 1))
	start := len(to)
	to = append(to, `{"title":"`...)
	to = appendWords(to, r, 24)
	to = append(to, `","rank":`...)
	to = strconv.AppendInt(to, int64(i), 10)
	to = append(to, `,"score":`...)
	to = strconv.AppendFloat(to, float64(r.IntN(100_000))/100, 'f', 2, 64)
	to = append(to, `,"done":`...)
	to = strconv.AppendBool(to, r.IntN(2) == 0)
	to = append(to, `,"tags":["`...)
	to = appendWords(to, r, 6)
	to = append(to, `","`...)
	to = appendWords(to, r, 6)
	to = append(to, `"],"body":"`...)
	to = appendWords(to, r, recordBytes-2-(len(to)-start))
	return append(to, `"}`...)
}

// appendWords appends n bytes of words in lower case.
func appendWords(to []byte, r *rand.Rand, n int) []byte {
	word := 0
	for i := range n {
		if word == 0 && i > 0 && i < n-1 {
			to = append(to, ' ')
			word = 2 + r.IntN(8)
			continue
		}
		word = max(0, word-1)
		to = append(to, byte('a'+r.IntN(26)))
	}
	return to
}
