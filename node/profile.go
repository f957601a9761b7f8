package node

import (
	"bytes"
	"context"
	"encoding/json"
	"errors"
	"fmt"
	"io"
	"runtime/pprof"
	"slices"
	"time"

	"quinto/internal/wait"
)

// Profiles are the profiles that `quinto profile` can record.
var Profiles = []string{ProfileCPU, "heap", "allocs", "goroutine"}

// ProfileCPU is the profile of processor time, which takes time to record.
const ProfileCPU = "cpu"

// MaxProfileTime limits ProfileRequest.Time.
const MaxProfileTime = 10 * time.Minute

// ProfileRequest is a request for a profile.
type ProfileRequest struct {
	Kind string        `json:"kind"`
	Time time.Duration `json:"time,omitempty"` // duration of a CPU profile, in ns
}

// profileCall answers with the file of the profile, encoded as bytes in JSON.
var profileCall = callWith(CallProfile, func(ctx context.Context, _ *Node, o ProfileRequest, out io.Writer) error {
	var file bytes.Buffer
	if err := writeProfile(ctx, o, &file); err != nil {
		return err
	}
	return json.NewEncoder(out).Encode(file.Bytes())
})

func writeProfile(ctx context.Context, o ProfileRequest, file io.Writer) error {
	if !slices.Contains(Profiles, o.Kind) {
		return fmt.Errorf("there is no profile %q", o.Kind)
	}
	if o.Kind != ProfileCPU {
		return pprof.Lookup(o.Kind).WriteTo(file, 0)
	}
	if err := pprof.StartCPUProfile(file); err != nil {
		return errors.New("another profile is being recorded: try again when it is done")
	}
	defer pprof.StopCPUProfile()
	wait.Sleep(ctx, min(o.Time, MaxProfileTime))
	return ctx.Err()
}
