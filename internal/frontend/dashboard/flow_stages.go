package dashboard

import (
	"fmt"
	"strconv"
	"strings"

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

func (v *visit) drawStages(flow *client.Flow, selected int) {
	s := v.section("Stages")
	for i, stage := range flow.Stages {
		box := stageBox{
			Link:  cell{Text: fmt.Sprint("Stage ", i+1), Href: stageHref(flow, i, false), Current: i == selected},
			State: stageBadge(flow, i),
			Tasks: text(visible(strings.Join(stage.Tasks, ", "))).Text,
			Jobs:  max(stage.Jobs, 1),
			Bars: []stageBar{
				{"good", 0, stage.Completed},
				{"bad", stage.Completed, stage.Failed},
				{"blue", stage.Completed + stage.Failed, stage.Running},
			},
			Counts: []cell{text(number(stage.Completed).Text + " of " + number(stage.Jobs).Text + " completed")},
		}
		if stage.Failed > 0 {
			failed := cell{Text: number(stage.Failed).Text + " failed", Class: "bad", Href: stageHref(flow, i, true)}
			box.Counts = append(box.Counts, failed)
		}
		if stage.Running > 0 {
			box.Counts = append(box.Counts, cell{Text: number(stage.Running).Text + " running", Class: "muted"})
		}
		s.Stages = append(s.Stages, box)
	}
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
	case flow.OnFailure == "continue" && stage.Running == 0:
		return badge("With failures", "warn")
	}
	return flowBadges[flow.State]
}

func stageHref(flow *client.Flow, stage int, failedOnly bool) string {
	return href("flow", "flow", flow.ID, "stage", strconv.Itoa(stage), "failed", choose(failedOnly, "true", ""))
}
