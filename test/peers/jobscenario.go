package main

import (
	"fmt"
	"maps"
	"slices"
	"strings"
	"time"
)

// jobHandler describes what the handler does with each job.
type jobHandler struct {
	// duration is how long an attempt sleeps.
	duration time.Duration
	// slowEvery, if positive, makes one job in so many sleep for slowJob instead.
	slowEvery int
	// failEvery, if positive, makes the first attempt of one job in so many fail.
	failEvery int
}

const slowJob = 5 * time.Second

var jobHandlers = map[string]jobHandler{
	"100ms":   {duration: 100 * time.Millisecond},
	"slow":    {duration: 10 * time.Millisecond, slowEvery: 100},
	"failing": {duration: 10 * time.Millisecond, failEvery: 50},
	"empty":   {},
}

// jobVariant changes one condition of a scenario.
type jobVariant string

const (
	variantPlain    jobVariant = ""
	variantKeys     jobVariant = "keys"     // jobs have keys, and the worker uses PerKey
	variantCluster  jobVariant = "cluster"  // three brokers, among which one client chooses
	variantSpread   jobVariant = "spread"   // three brokers, each with its own producers and worker
	variantBacklog  jobVariant = "backlog"  // backlogFactor times as many jobs
	variantSnapshot jobVariant = "snapshot" // measured after jobs have flowed under a held snapshot
	variantHistory  jobVariant = "history"  // keys, and the group keeps attempts and results
	variantFair     jobVariant = "fair"     // keys, and the group is fair
	variantBlocked  jobVariant = "blocked"  // keys, and blockedJobs wait in another partition
)

var jobVariants = []jobVariant{
	variantKeys, variantCluster, variantSpread, variantBacklog, variantSnapshot,
	variantHistory, variantFair, variantBlocked,
}

// extendsKeys reports whether the variant changes one condition of variantKeys, instead of the plain case.
func (v jobVariant) extendsKeys() bool {
	return v == variantHistory || v == variantFair || v == variantBlocked
}

func (v jobVariant) keyed() bool { return v == variantKeys || v.extendsKeys() }

const (
	backlogFactor  = 10
	clusterBrokers = 3
)

// allJobScenarios is the meaning of "-jobs all". A variant follows its plain case closely, because the machine's speed
// drifts.
var allJobScenarios = []string{
	"100ms", "100ms+keys", "slow", "slow+keys", "empty",
	"failing", "failing+keys", "failing+history", "failing+fair", "failing+blocked",
	"failing+cluster", "failing+spread", "failing+backlog", "failing+snapshot",
}

// jobScenario is a handler and a variant. Its name is HANDLER or HANDLER+VARIANT.
type jobScenario struct {
	name string
	// plain is the name of the same scenario without the variant.
	plain   string
	handler jobHandler
	variant jobVariant
}

// parseJobScenarios parses the value of -jobs.
func parseJobScenarios(list string) ([]jobScenario, error) {
	names := strings.Split(list, ",")
	if list == "all" {
		names = allJobScenarios
	}

	var scenarios []jobScenario
	for i, name := range names {
		if slices.Contains(names[:i], name) {
			return nil, fmt.Errorf("job scenario %q is listed twice; use -rounds to repeat it", name)
		}

		plain, variant, hasVariant := strings.Cut(name, "+")
		handler, known := jobHandlers[plain]
		if !known || hasVariant && !slices.Contains(jobVariants, jobVariant(variant)) {
			return nil, fmt.Errorf("unknown job scenario %q; %s", name, jobScenarioSyntax())
		}
		if jobVariant(variant).extendsKeys() {
			plain += "+" + string(variantKeys)
		}
		scenarios = append(scenarios, jobScenario{name, plain, handler, jobVariant(variant)})
	}
	return scenarios, nil
}

func jobScenarioSyntax() string {
	return fmt.Sprintf("use all, or HANDLER[+VARIANT],... with handlers %v and variants %v",
		slices.Sorted(maps.Keys(jobHandlers)), jobVariants)
}

// limit is the rate in jobs per second if no handler is ever idle. It is 0 unless all jobs take the same time.
func (h jobHandler) limit(handlers int) float64 {
	if h.duration == 0 || h.slowEvery > 0 || h.failEvery > 0 {
		return 0
	}
	return float64(handlers) / h.duration.Seconds()
}

func (h jobHandler) durationOf(number int) time.Duration {
	if h.slowEvery > 0 && number%h.slowEvery == 0 {
		return slowJob
	}
	return h.duration
}

func (h jobHandler) failsOnce(number int) bool {
	return h.failEvery > 0 && number%h.failEvery == 0
}
