// Command groups simulates how the load of many buckets would spread over several Raft groups,
// if a hash chooses the group, and if buckets are moved (docs/explanation/scaling.md). It does
// not need a running cluster. As in reality, a few buckets get most of the writes.
package main

import (
	"flag"
	"fmt"
	"math"
	"math/rand/v2"
	"os"
	"slices"
	"strings"
)

const (
	buckets   = 10_000
	trials    = 20
	days      = 30
	drift     = 0.05 // share of the buckets that change their rank by load each day
	tolerated = 1.2  // a group with more than this multiple of its fair share gives buckets away
	worthIt   = 0.01 // share of a fair share; smaller buckets are not moved
	maxMoves  = 1000 // per day
)

// placement is one cluster: the load of each bucket, with a sum of 1, and the group of each bucket.
type placement struct {
	load   []float64
	at     []int
	groups []float64
}

// newPlacement gives the i-th bucket a load that falls with i to the power of skew.
func newPlacement(r *rand.Rand, groups int, skew float64) *placement {
	w := &placement{load: make([]float64, buckets), at: make([]int, buckets), groups: make([]float64, groups)}
	sum := 0.0
	for i := range w.load {
		w.load[i] = math.Pow(float64(i+1), -skew)
		sum += w.load[i]
	}
	for i := range w.load {
		w.load[i] /= sum
		w.at[i] = r.IntN(groups) // as a hash would
	}
	w.add()
	return w
}

func (w *placement) add() {
	clear(w.groups)
	for i, g := range w.at {
		w.groups[g] += w.load[i]
	}
}

// busiest returns the load of the busiest group as a multiple of the fair share.
func (w *placement) busiest() float64 { return slices.Max(w.groups) * float64(len(w.groups)) }

// balance moves buckets from the busiest group to the least busy one, each time the largest that
// fits, until no group has too much or no move helps. It returns the number of moves.
func (w *placement) balance() int {
	for moves := range maxMoves {
		from, to := slices.Index(w.groups, slices.Max(w.groups)), slices.Index(w.groups, slices.Min(w.groups))
		if w.busiest() <= tolerated {
			return moves
		}
		best, room := -1, (w.groups[from]-w.groups[to])/2
		for i, g := range w.at {
			if g == from && w.load[i] <= room && (best < 0 || w.load[i] > w.load[best]) {
				best = i
			}
		}
		if best < 0 || w.load[best] < worthIt/float64(len(w.groups)) {
			return moves
		}
		w.at[best] = to
		w.groups[from] -= w.load[best]
		w.groups[to] += w.load[best]
	}
	return maxMoves
}

// change swaps the loads of some buckets.
func (w *placement) change(r *rand.Rand) {
	for range int(drift * buckets) {
		i, j := r.IntN(buckets), r.IntN(buckets)
		w.load[i], w.load[j] = w.load[j], w.load[i]
	}
	w.add()
}

func main() {
	out := flag.String("out", "", "write the table to this `FILE`")
	seed := flag.Uint64("seed", 1, "of chance")
	flag.Parse()
	var b strings.Builder
	fmt.Fprintf(&b, "# Buckets over several Raft groups\n\nWritten by `go run ./scripts/groups`: %d buckets, means of %d trials of %d days. The load of the busiest group is a multiple of the fair share, so the cluster does as much as its groups divided by it.\n\n", buckets, trials, days)
	b.WriteString("| load of the n-th bucket | largest bucket | groups | busiest group, by hash | with moves | moves in the first hour | moves a day | groups' worth of writes |\n| --- | --- | --- | --- | --- | --- | --- | --- |\n")
	for _, skew := range []float64{0, 0.8, 1, 1.2} {
		for _, groups := range []int{3, 9, 27} {
			r := rand.New(rand.NewPCG(*seed, uint64(groups)))
			var hashed, balanced, first, daily, largest float64
			for range trials {
				w := newPlacement(r, groups, skew)
				largest = slices.Max(w.load)
				hashed += w.busiest()
				first += float64(w.balance())
				for range days {
					w.change(r)
					daily += float64(w.balance())
					balanced += w.busiest()
				}
			}
			balanced /= trials * days
			fmt.Fprintf(&b, "| n^-%g | %.1f %% | %d | %.2f | %.2f | %.0f | %.1f | %.1f |\n", skew, 100*largest, groups, hashed/trials, balanced, first/trials, daily/trials/days, float64(groups)/balanced)
		}
	}
	fmt.Print(b.String())
	if *out == "" {
		return
	}
	if err := os.WriteFile(*out, []byte(b.String()), 0o644); err != nil {
		fmt.Fprintln(os.Stderr, "groups:", err)
		os.Exit(1)
	}
}
