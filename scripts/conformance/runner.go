package main

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"math/rand/v2"
	"net/http"
	"slices"
	"strings"
	"sync"
	"time"

	"golang.org/x/sync/errgroup"
)

// settle is the pause between two requests of a scenario. Kinto's clocks count milliseconds.
// Without the pause, two lists could be written in the same millisecond, and it would be random
// whether their times are equal.
const settle = 2 * time.Millisecond

// Outcome is the result of one request.
type Outcome struct {
	Scenario  *Scenario
	Request   *Request
	Sent      [2]Sent
	Answers   [2]Answer
	Diffs     []Difference // unexplained differences
	Deviation []*Deviation // deviations that explain the others
	Ended     bool         // an intentional difference changed the stored data, so later requests are not compared

	vars variables // of its scenario
}

// Suite runs scenarios against a reference and a target.
type Suite struct {
	Kinto      Server
	Target     *Server // nil: there is only the reference
	Deviations []*Deviation
	IsQuinto   bool // every answer of the target must have Quinto-Revision
	Workers    int
	RunID      string
	Backend    string   // storage of the reference
	Chance     []string // differences that did not occur again

	client *http.Client
	alias  [2][]string // more addresses that may be in the answers of reference and target
	trials int         // number of sequences that ran on this pair
	shared sync.Mutex  // held while a list that all scenarios share is written; see lockShared

	provider string // URL of the OpenID provider, for recorded answers
}

// Run returns the results in the order of the scenarios. Scenarios that are marked alone run
// last, one by one.
func (s *Suite) Run(ctx context.Context, scenarios []*Scenario) [][]Outcome {
	s.client = newHTTPClient()
	defer s.client.CloseIdleConnections()
	outcomes := make([][]Outcome, len(scenarios))
	var workers errgroup.Group
	workers.SetLimit(s.Workers)
	for i, sc := range scenarios {
		if !sc.Alone {
			workers.Go(func() error {
				outcomes[i] = s.runScenario(ctx, i, sc)
				return nil
			})
		}
	}
	_ = workers.Wait() // errors are in the outcomes
	for i, sc := range scenarios {
		if sc.Alone {
			outcomes[i] = s.runScenario(ctx, i, sc)
		}
	}
	s.repeat(ctx, scenarios, outcomes)
	return outcomes
}

// maxRepeats limits how many scenarios of one pair are repeated.
const maxRepeats = 10

// repeat runs scenarios with differences once more, alone. Some of Kinto's behaviour is random,
// for example when two writes happen in the same millisecond. A difference that does not occur
// again is mentioned in the report, but does not count. A bug in quinto that always shows occurs
// again. There are other tests for race conditions (-race, faults).
func (s *Suite) repeat(ctx context.Context, scenarios []*Scenario, outcomes [][]Outcome) {
	repeats := 0
	for i, sc := range scenarios {
		// A recording has fixed names, which are taken on this server now.
		if s.Target == nil || sc.recorded != nil || !differs(outcomes[i]) || repeats == maxRepeats {
			continue
		}
		repeats++
		if again := s.runScenario(ctx, len(scenarios)+i, sc); !differs(again) {
			s.Chance = append(s.Chance, chance(outcomes[i]))
			outcomes[i] = again
		}
	}
}

func differs(outcomes []Outcome) bool {
	return slices.ContainsFunc(outcomes, func(o Outcome) bool { return len(o.Diffs) > 0 })
}

// chance describes the first difference that did not occur again. It has the request and both
// answers, because nobody can ask for them later.
func chance(outcomes []Outcome) string {
	i := slices.IndexFunc(outcomes, func(o Outcome) bool { return len(o.Diffs) > 0 })
	var text strings.Builder
	fmt.Fprintf(&text, "%s, scenario %q\n", outcomes[i].Scenario.File, outcomes[i].Scenario.Name)
	printOutcome(&text, outcomes[i], true)
	return text.String()
}

// staticText joins all texts of a scenario with the values that it chose itself.
func staticText(sc *Scenario, vars variables) string {
	var all strings.Builder
	for _, r := range sc.Requests {
		for _, text := range r.texts() {
			all.WriteString(vars.static(text))
			all.WriteByte('\n')
		}
	}
	return all.String()
}

func (s *Suite) servers() []Server {
	if s.Target == nil {
		return []Server{s.Kinto}
	}
	return []Server{s.Kinto, *s.Target}
}

func (s *Suite) runScenario(ctx context.Context, number int, sc *Scenario) []Outcome {
	vars := variables{suffix: fmt.Sprintf("%s%03d", s.RunID, number), now: time.Now().UnixMilli()}
	if sc.recorded != nil {
		vars = sc.recorded.again()
	}
	servers := s.servers()
	target := servers[len(servers)-1]
	rel := newRelations(staticText(sc, vars), vars.now, s.Kinto.Base, target.Base)
	rel.bases[0] = append(rel.bases[0], s.alias[0]...)
	rel.bases[1], rel.jsonb = append(slices.Clone(target.bases()), s.alias[1]...), s.Backend == "postgresql"
	rel.generated = sc.Generated
	answers := [2]map[string]Answer{{}, {}}
	var outcomes []Outcome
	for i, r := range sc.Requests {
		o := Outcome{Scenario: sc, Request: r, vars: vars}
		times := [2][]int64{}
		unlock := s.lockShared(sc, r)
		var exchange sync.WaitGroup
		for side, server := range servers {
			exchange.Go(func() {
				sent, at, err := prepare(r, vars, answers[side])
				o.Sent[side], times[side] = sent, at
				switch {
				case err != nil:
					o.Answers[side] = Answer{Err: err}
				case side == 0 && sc.recorded != nil:
					o.Answers[side] = sc.recorded.answer(i, vars, s.provider)
				default:
					o.Answers[side] = server.do(ctx, s.client, sent)
				}
			})
		}
		exchange.Wait()
		if sc.Generated && missingOnBoth(o) {
			unlock()
			continue
		}
		s.check(&o, rel, times, outcomes)
		for side := range servers {
			answers[side][r.Label] = o.Answers[side]
		}
		outcomes = append(outcomes, o)
		if sc.recorded != nil {
			time.Sleep(lead(o.Answers[1]))
		}
		time.Sleep(settle + time.Duration(r.Settle)*time.Millisecond)
		unlock()
		if sc.Generated && s.cannotGoOn(outcomes) {
			break
		}
	}
	return outcomes
}

// missingOnBoth reports whether a request refers to something that neither server has returned,
// which a generator cannot know in advance.
func missingOnBoth(o Outcome) bool {
	return errors.Is(o.Answers[0].Err, errNotInAnswer) && errors.Is(o.Answers[1].Err, errNotInAnswer)
}

// lockShared prevents scenarios from writing to a shared list in the same millisecond, because
// Kinto on PostgreSQL would answer 409 (conformance row 3.7). Beside a recording, no Kinto slows
// them down, and the clock of that list would run ahead of the others.
func (s *Suite) lockShared(sc *Scenario, r *Request) func() {
	const mine = 3 // segments of a path below a scenario's own bucket
	path, _, _ := strings.Cut(strings.Trim(r.Target, "/"), "?")
	isDefault := strings.HasPrefix(path, "buckets/default") // reading it creates it too
	if s.Backend != "postgresql" && sc.recorded == nil || !isDefault && (!isWrite(r.Method) || strings.Count(path, "/")+1 >= mine) {
		return func() {}
	}
	s.shared.Lock()
	return s.shared.Unlock
}

// prepare fills in the placeholders of a request for one side. times are those computed from
// earlier answers.
func prepare(r *Request, vars variables, answers map[string]Answer) (Sent, []int64, error) {
	sent := Sent{Method: r.Method, Password: userPassword}
	if r.User != "" {
		sent.User, sent.Password = vars.credentials(r.User)
	}
	var times []int64
	fill := func(text string) (string, error) {
		out, at, err := captured(vars.static(text), answers)
		times = append(times, at...)
		return out, err
	}
	var err error
	if sent.Target, err = fill(r.Target); err != nil {
		return sent, nil, err
	}
	if r.Body != nil {
		body, err := fill(string(r.Body))
		if err != nil {
			return sent, nil, err
		}
		sent.Body = []byte(body)
	}
	for _, h := range r.Header {
		value, err := fill(h[1])
		if err != nil {
			return sent, nil, err
		}
		sent.Header = append(sent.Header, [2]string{h[0], value})
	}
	return sent, times, nil
}

// check compares the answers to one request, and separates explained from unexplained
// differences.
func (s *Suite) check(o *Outcome, rel *relations, times [2][]int64, before []Outcome) {
	if want := o.Request.statusOn(s.Backend); want != 0 && o.Answers[0].Err == nil && o.Answers[0].Status != want {
		o.Diffs = append(o.Diffs, Difference{Field: "scenario", Kinto: fmt.Sprintf("answers %d", o.Answers[0].Status), Target: fmt.Sprintf("the scenario says %d", want)})
	}
	if s.Target == nil {
		if err := o.Answers[0].Err; err != nil {
			o.Diffs = append(o.Diffs, Difference{Field: "answer", Kinto: err.Error()})
		}
		return
	}
	if o.Scenario.Generated && s.IsQuinto && checkMisread(o) {
		return
	}
	for i := range min(len(times[0]), len(times[1])) {
		rel.learnTime(o.Request.Label, times[0][i], times[1][i])
	}
	var followers []string
	for _, d := range compareAnswers(rel, o.Request, o.Answers[0], o.Answers[1], s.IsQuinto) {
		on := explain(s.Deviations, s.Backend, o.Scenario.Name, o.Request.Label, d.Field)
		if on == nil && s.IsQuinto {
			on = cmp.Or(explainQueries(o, d), explainCaching(o, d))
		}
		if on == nil && o.Scenario.Generated && s.IsQuinto {
			on = s.explainByRule(o, d, before)
		}
		if on != nil {
			o.Deviation = append(o.Deviation, on)
			followers = append(followers, followingStatus(d.Field))
		} else {
			o.Diffs = append(o.Diffs, d)
		}
	}
	o.Diffs = slices.DeleteFunc(o.Diffs, func(d Difference) bool {
		return slices.ContainsFunc(followers, func(prefix string) bool { return follows(d.Field, prefix) })
	})
}

// noFollower is a prefix that no field has.
const noFollower = "\x00"

// followingStatus returns the prefix of the fields that depend on the status, because an answer
// with another status has another body and other headers. For a part of a batch, these are the
// fields of that part.
func followingStatus(field string) string {
	if field == "status" {
		return ""
	}
	if part, isStatus := strings.CutSuffix(field, "].status"); isStatus {
		return part + "]."
	}
	return noFollower
}

// follows reports whether a field depends on the status. What every answer must have never does.
func follows(field, prefix string) bool {
	return strings.HasPrefix(field, prefix) && field != "header:Quinto-Revision" && field != "scenario" && field != "answer"
}

// sample chooses n scenarios by a seed, and keeps their order. With 0, it returns all.
func sample(scenarios []*Scenario, n int, seed uint64) []*Scenario {
	if n <= 0 || n >= len(scenarios) {
		return scenarios
	}
	picked := rand.New(rand.NewPCG(seed, 0)).Perm(len(scenarios))[:n]
	slices.Sort(picked)
	var out []*Scenario
	for _, i := range picked {
		out = append(out, scenarios[i])
	}
	return out
}
