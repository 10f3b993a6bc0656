package main

import (
	"context"
	"errors"
	"flag"
	"fmt"
	"log"
	"os"
	"os/signal"
	"regexp"
	"syscall"
	"time"
)

// roundTimeout ends a round in which a job never finishes.
const roundTimeout = 5 * time.Minute

var (
	only   = flag.String("only", "", "a regular expression for the names of the rows")
	rounds = flag.Int("rounds", 3, "how often each cell is measured")
	quick  = flag.Bool("quick", false, "one round with two calls for each cell")
)

func main() {
	flag.Parse()
	if err := run(); err != nil {
		log.Fatal(err)
	}
}

func run() error {
	ctx, stop := signal.NotifyContext(context.Background(), os.Interrupt, syscall.SIGTERM)
	defer stop()

	selected, err := selectRows(*only)
	if err != nil {
		return err
	}
	if *quick {
		*rounds = 1
	}

	subjects, err := newSubjects()
	if err != nil {
		return err
	}

	results := newTable(selected, subjects)
	for range *rounds {
		if err := runRound(ctx, results); err != nil {
			return err
		}
	}
	fmt.Print(results)
	return nil
}

func selectRows(pattern string) ([]row, error) {
	names, err := regexp.Compile(pattern)
	if err != nil {
		return nil, fmt.Errorf("read -only: %w", err)
	}

	var selected []row
	for _, r := range rows {
		if *quick {
			r.calls = 2
		}
		if names.MatchString(r.name) {
			selected = append(selected, r)
		}
	}
	if len(selected) == 0 {
		return nil, fmt.Errorf("no row matches %q", pattern)
	}
	return selected, nil
}

// runRound starts new workers, and adds one measurement to each cell.
func runRound(ctx context.Context, results *table) (err error) {
	ctx, cancel := context.WithTimeout(ctx, roundTimeout)
	defer cancel()

	for _, s := range results.subjects {
		if s.work == nil {
			continue
		}
		defer func() { err = errors.Join(err, s.stopWorker()) }()
		if err := s.startWorker(ctx); err != nil {
			return fmt.Errorf("start the worker of %s: %w", s.name, err)
		}
	}

	for i, r := range results.rows {
		log.Println("measuring", r.name)
		for j, s := range results.subjects {
			measured, err := r.measure(ctx, s)
			if err != nil {
				return fmt.Errorf("measure %s through %s: %w", r.name, s.name, err)
			}
			results.cells[i][j].add(measured)
		}
	}
	return nil
}
