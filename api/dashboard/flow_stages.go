package dashboard

import (
	"fmt"
	"maps"
	"slices"
	"strconv"
	"strings"

	"waggle/api/frontend/taskhold"
	"waggle/client"
)

// stageBox is the drawing of one stage of a flow.
type stageBox struct {
	Link, State cell
	Tasks       string
	// Jobs is the width of the progress bar, and Bars are its filled parts.
	Jobs   int
	Bars   []stageBar
	Counts []cell
}

type stageBar struct {
	Class    string
	X, Width int
}

func (v *visit) drawStages(flow *client.Flow, selected int, states jobStates) {
	s := v.section("Stages")
	for i := range flow.Stages {
		stage := &flow.Stages[i]
		failed := stage.Failed - stage.Cancelled
		box := stageBox{
			Link:  cell{Text: fmt.Sprint("Stage ", i+1), Href: stageHref(flow, i, false), Current: i == selected},
			State: stageBadge(flow, i),
			Tasks: text(visible(strings.Join(stage.Tasks, ", "))).Text,
			Jobs:  max(stage.Jobs, 1),
			Bars: []stageBar{
				{"good", 0, stage.Completed},
				{"bad", stage.Completed, failed},
				{"muted", stage.Completed + failed, stage.Cancelled},
				{"blue", stage.Completed + stage.Failed, stage.Running},
			},
			Counts: []cell{text(number(stage.Completed).Text + " of " + number(stage.Jobs).Text + " completed")},
		}

		addEnded := func(jobs int, ending, tone string) {
			if jobs > 0 {
				count := cell{Text: number(jobs).Text + " " + ending, Class: tone, Href: stageHref(flow, i, true)}
				box.Counts = append(box.Counts, count)
			}
		}
		addEnded(failed, "failed", "bad")
		addEnded(stage.Cancelled, "cancelled", "muted")
		box.Counts = append(box.Counts, unfinishedCounts(stage, states)...)
		s.Stages = append(s.Stages, box)
	}
}

// unfinishedCounts counts the jobs of a stage by the state that the list of its jobs shows.
func unfinishedCounts(stage *client.FlowStage, states jobStates) []cell {
	jobs := map[string]int{}
	for _, count := range stage.Unfinished {
		job := taskhold.Job{Queue: count.Queue, Group: count.Group, Task: count.Task, State: count.State}
		jobs[strings.ToLower(states.badge(job).Text)] += count.Jobs
	}

	var counts []cell
	for _, state := range slices.Sorted(maps.Keys(jobs)) {
		counts = append(counts, cell{Text: number(jobs[state]).Text + " " + state, Class: "muted"})
	}
	return counts
}

func stageBadge(flow *client.Flow, i int) cell {
	stage := flow.Stages[i]
	switch {
	case i == flow.Stage+1 && flow.Blocked != "":
		return blockedBadge
	case i > flow.Stage:
		return badge("Not started", "")
	case stage.Completed == stage.Jobs:
		return flowBadges[client.FlowCompleted]
	case flow.State == client.FlowCancelled && stage.Cancelled > 0:
		return flowBadges[client.FlowCancelled]
	case stage.Running == 0 && stage.Failed == stage.Cancelled:
		return badge("With cancellations", "")
	case flow.OnFailure == "continue" && stage.Running == 0:
		return badge("With failures", "warn")
	}
	return flowBadges[flow.State]
}

func stageHref(flow *client.Flow, stage int, failedOnly bool) string {
	return href("flow", "flow", flow.ID, "stage", strconv.Itoa(stage), "failed", choose(failedOnly, "true", ""))
}
