package main

import (
	"context"
	"math/rand/v2"
	"strings"
	"testing"
	"time"
)

func payloads(stamps ...stamp) (list [][]byte) {
	for _, s := range stamps {
		list = append(list, newPayload(rand.New(rand.NewPCG(1, 1)), s))
	}
	return list
}

func TestTheLedgerSeesWhatIsWrong(t *testing.T) {
	t.Parallel()
	l := &ledger{last: make([]int64, 2)}
	l.consume(payloads(stamp{number: 0}, stamp{number: 2, key: 1}, stamp{number: 3}))
	l.consume(payloads(stamp{number: 1}, stamp{number: 2, key: 1}, stamp{number: 70_000, key: 1}, stamp{number: 4, key: 2}))
	l.consume([][]byte{[]byte("not ours")})
	if l.consumed.Load() != 5 || l.doubled != 1 || l.disordered != 1 || l.foreign != 2 {
		t.Errorf("consumed %d, doubled %d, out of order %d, foreign %d", l.consumed.Load(), l.doubled, l.disordered, l.foreign)
	}
}

func TestSpansAreThoseOfTheMeasurement(t *testing.T) {
	t.Parallel()
	l := &ledger{last: make([]int64, 1)}
	for i, timing := range []bool{false, true, false} {
		l.time(timing)
		l.publishedIn(time.Duration(i), 1)
		l.consume(payloads(stamp{number: int64(i), published: time.Now().Add(time.Duration(-i) * time.Hour)}))
	}
	if len(l.publish) != 1 || l.publish[0] != 1 || len(l.delivery) != 1 || l.delivery[0].Round(time.Hour) != time.Hour {
		t.Errorf("publish %v, delivery %v", l.publish, l.delivery)
	}
}

func TestTheTableComparesTheSameWorkOfARound(t *testing.T) {
	t.Parallel()
	list := []result{{System: reference, Batch: 1}, {System: reference, Batch: 100}, {System: "other", Batch: 100}}
	for i, rounds := range [][]float64{{50, 50, 50}, {10, 20, 40}, {80, 40, 120}} {
		for _, cpu := range rounds {
			list[i].add(single{rate: 1, cpu: cpu})
		}
	}
	compare(list)
	var out strings.Builder
	writeTable(&out, list)
	lines := strings.Split(strings.TrimSpace(out.String()), "\n")
	if !strings.Contains(lines[4], "| 3.0x (2.0 to 8.0) |") || strings.Contains(lines[2]+lines[3], "x (") {
		t.Error(out.String())
	}
}

// What needs nothing but PostgreSQL is measured for a moment: everything published is consumed once, and in order where that is promised.
func TestSystemsOnPostgresLoseNothing(t *testing.T) {
	t.Parallel()
	ctx, cancel := context.WithTimeout(t.Context(), 2*time.Minute)
	defer cancel()
	server, err := startPostgres(ctx)
	if err != nil {
		t.Skip("LEFT OUT: no PostgreSQL: ", err)
	}
	defer server.stop()
	for _, s := range []system{&skipLocked{postgres: server}, &skipLocked{postgres: server, lease: true}, &river{postgres: server}} {
		if err := s.start(ctx, server.folder); err != nil {
			t.Fatal(s.name(), err)
		}
		for _, w := range cases {
			if s.consumers(w) == 0 {
				continue
			}
			got, err := measure(ctx, s, w, time.Second)
			if err != nil || got.lost != 0 || got.doubled != 0 || w.keys > 0 && got.disordered != 0 || got.rate <= 0 || got.cpu <= 0 {
				t.Errorf("%s, batch %d, %d keys: %v, %v", s.name(), w.batch, w.keys, got, err)
			}
		}
		s.stop()
	}
}
