package main

import "slices"

// taskComparison divides a figure of waggle by the best of its peers in the same round.
type taskComparison struct {
	figure *taskFigure
	system string
	peers  []string
	// target is the least ratio of a rate, or the greatest of a time. With 0, there is none.
	target float64
}

var (
	pythonPeers = []string{celery, pgQueuer}
	nodePeers   = []string{bullMQ, graphile}
)

var taskComparisons = []taskComparison{
	{submitTime, waggleProcesses, []string{celery}, 1.2},
	{submitTime, waggleThreads, []string{pgQueuer}, 0},
	{submitTime, waggleOnNode, []string{graphile}, 1},
	{submitTime, waggleOnNode, []string{bullMQ}, 0},

	{threadsRate, waggleProcesses, pythonPeers, 2},
	{threadsRate, waggleThreads, pythonPeers, 2},
	{asyncRate, waggleProcesses, pythonPeers, 2},
	{asyncRate, waggleThreads, pythonPeers, 2},
	{asyncRate, waggleOnNode, nodePeers, 2},

	{medianLatency, waggleProcesses, []string{celery}, 1},
	{medianLatency, waggleThreads, []string{pgQueuer}, 0},
	{medianLatency, waggleOnNode, []string{graphile}, 1},
	{medianLatency, waggleOnNode, []string{bullMQ}, 0},

	{backlogRate, waggleProcesses, []string{celery}, 6},
	{backlogRate, waggleThreads, []string{pgQueuer}, 3},
	{backlogRate, waggleOnNode, nodePeers, 2},

	{warmRate, waggleProcesses, []string{celery}, 6},
	{warmRate, waggleThreads, []string{pgQueuer}, 3},
	{warmRate, waggleOnNode, nodePeers, 2},
}

// taskRatio is the outcome of a comparison.
type taskRatio struct {
	Figure string `json:"figure"`
	System string `json:"system"`
	// Peers are those of the comparison that the run measured.
	Peers  []string `json:"peers"`
	Ratio  *ratio   `json:"ratio"`
	Target float64  `json:"target,omitempty"`

	figure *taskFigure
}

// compare returns false unless the run measured the figure on waggle and on a peer.
func (c taskComparison) compare(cases []*taskCase) (taskRatio, bool) {
	result := taskRatio{Figure: c.figure.key, System: c.system, Target: c.target, figure: c.figure}

	var own []float64
	var rivals [][]float64
	for _, other := range cases {
		if other.system.name == c.system {
			own = other.figures(c.figure)
		}
		if slices.Contains(c.peers, other.system.name) {
			result.Peers = append(result.Peers, other.system.name)
			rivals = append(rivals, c.rivalFigures(other)...)
		}
	}
	if own == nil || rivals == nil {
		return taskRatio{}, false
	}

	best := make([]float64, len(own))
	for round := range best {
		values := figuresOf(rivals, func(rounds []float64) float64 { return rounds[round] })
		best[round] = slices.Min(values)
		if c.figure.isRate {
			best[round] = slices.Max(values)
		}
	}
	result.Ratio = newRatio(own, best)
	return result, true
}

// rivalFigures returns the peer's series by round. Concurrent submitters compete whether they are threads or async.
func (c taskComparison) rivalFigures(peer *taskCase) [][]float64 {
	figures := []*taskFigure{c.figure}
	if c.figure == threadsRate || c.figure == asyncRate {
		figures = []*taskFigure{threadsRate, asyncRate}
	}

	var series [][]float64
	for _, figure := range figures {
		if rounds := peer.figures(figure); rounds != nil {
			series = append(series, rounds)
		}
	}
	return series
}

// figures returns a value for each round, or nil if the figure was not measured.
func (c *taskCase) figures(figure *taskFigure) []float64 {
	if _, ok := c.samples[0][figure]; !ok {
		return nil
	}
	return figuresOf(c.samples, func(s taskSample) float64 { return s[figure] })
}
