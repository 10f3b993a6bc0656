package explorer

import (
	"cmp"
	"math/rand/v2"
	"slices"
)

// reducer looks for a shorter plan that breaks the same rule. Sequences are independent of each other, so one round
// tries many shortened scripts at once.
type reducer struct {
	// failing plays a plan, and returns the scripts that break the rule, or wholeCluster.
	failing func(plan) []int
	// roundsLeft bounds the time.
	roundsLeft int
}

// reduce reports false if the failure has not come again. The plan then has only the failed script.
func (r *reducer) reduce(p plan, failed int) (_ plan, hasRecurred bool) {
	if failed != wholeCluster {
		p.scripts = []script{p.scripts[failed]}
	}

	quiet := p
	quiet.options, quiet.faults = nil, nil
	switch {
	case r.fails(quiet):
		p = quiet
	case r.fails(p):
		p = r.dropFaults(p)
	default:
		return p, false
	}

	if failed != wholeCluster {
		p = r.dropSteps(p)
	}
	return p, true
}

func (r *reducer) play(p plan) []int {
	if r.roundsLeft == 0 {
		return nil
	}
	r.roundsLeft--
	return r.failing(p)
}

func (r *reducer) fails(p plan) bool { return len(r.play(p.multiplied())) > 0 }

// multiplied repeats the only script of a plan, so that each copy meets the faults at another moment.
func (p plan) multiplied() plan {
	if len(p.scripts) == 1 {
		p.scripts = slices.Repeat(p.scripts, sequencesPerRound/3)
	}
	return p
}

// dropFaults tries the plan without each fault and each cluster option.
func (r *reducer) dropFaults(p plan) plan {
	for _, dropped := range p.clusterWide() {
		shorter := p
		shorter.options = filter(p.options, func(option *row) bool { return option != dropped })
		shorter.faults = filter(p.faults, func(fault step) bool { return fault.row != dropped })
		if len(shorter.clusterWide()) > 0 && r.fails(shorter) {
			p = shorter
		}
	}
	return p
}

// dropSteps continues with the shortest script that fails, until none does.
func (r *reducer) dropSteps(p plan) plan {
	for len(p.scripts[0].steps) > 0 {
		trial := p
		trial.scripts = shortenings(p.scripts[0])
		failed := filter(r.play(trial), func(index int) bool { return index != wholeCluster })
		if len(failed) == 0 {
			break
		}

		shortest := slices.MinFunc(failed, func(a, b int) int {
			return cmp.Compare(len(trial.scripts[a].steps), len(trial.scripts[b].steps))
		})
		p.scripts = []script{trial.scripts[shortest]}
	}
	return p
}

// shortenings returns scripts that each lack one step in turn. Most lack a random part of the others too.
func shortenings(s script) []script {
	var scripts []script
	for i := range sequencesPerRound {
		shorter := script{consumer: s.consumer}
		for position, kept := range s.steps {
			isDropped := position == i%len(s.steps) || i >= len(s.steps) && rand.IntN(5) < 2
			if !isDropped {
				shorter.steps = append(shorter.steps, kept)
			}
		}
		scripts = append(scripts, shorter)
	}
	return scripts
}
