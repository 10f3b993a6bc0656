package dashboard

import (
	"net/http"
	"time"

	"waggle/client"
)

func nextRun(s *client.Schedule) cell {
	if s.LastError != "" && !s.Paused {
		return badge("failing", "bad")
	}
	if s.PausedReason != "" {
		return badge("paused: no worker declares it", "warn")
	}
	return choose(s.Paused, badge("paused", "warn"), runTime(s, s.NextAt))
}

// lastRun is the later of the last tick and the last run on request.
func lastRun(s *client.Schedule) cell {
	if s.LastManualAt.After(s.LastAt) {
		return text(runTime(s, s.LastManualAt).Text + " (manual)")
	}
	return runTime(s, s.LastAt)
}

// runTime shows a time in the zone of the schedule's expression, and names that zone.
func runTime(s *client.Schedule, at time.Time) cell {
	if at.IsZero() {
		return text("")
	}
	zone, err := time.LoadLocation(s.Timezone)
	if err != nil {
		zone = time.UTC
	}
	return text(at.In(zone).Format(time.DateTime) + " " + zone.String())
}

func (v *visit) schedules() {
	list, err := v.client.Schedules(v.ctx)
	v.ok(err)
	v.Buttons = []cell{v.button("create-schedule")}
	s := v.section("By name", "Name", "Expression", "Time zone", "Queue", "Last run", "Next run", "Action").
		orElse("No schedules. To create one:", "waggle schedule put report --cron '0 6 * * *' --queue reports")
	for _, c := range paged(v, s, list) {
		s.add(link(c.Name, href("schedule", "name", c.Name)), preview([]byte(c.Cron)), text(c.Timezone),
			queueLink(c.Queue), lastRun(&c), nextRun(&c), v.button("run-schedule", "name", c.Name).on(c.Queue))
	}
}

func (v *visit) schedule() {
	c, err := v.client.Schedule(v.ctx, v.param("name"))
	if !v.ok(err) {
		return
	}
	v.Title, v.Subtitle = c.Name, "Schedule"
	v.Buttons = []cell{
		v.button("run-schedule", "name", c.Name).on(c.Queue),
		v.button(choose(c.Paused, "resume-schedule", "pause-schedule"), "name", c.Name).on(c.Queue),
		v.button("delete-schedule", "name", c.Name, "back", href("schedules")).on(c.Queue),
	}
	v.section("Payload").Code = indented(c.Payload)
	s := v.section("Settings", "Field", "Value")
	s.add(text("Queue"), queueLink(c.Queue))
	s.add(text("Next run"), nextRun(&c))
	if c.PausedReason != "" {
		s.add(text("Paused because"), prose(c.PausedReason+". It resumes when a worker declares it again."))
	}
	s.add(text("Last run"), lastRun(&c))
	if c.LastError != "" {
		s.add(text("Last error"), prose(c.LastError))
	}
	s.addFields(c.Headers, []stat{{"Expression", c.Cron}, {"Time zone", c.Timezone}, {"Missed ticks that fire", c.CatchUp}, {"Partition", c.Partition}, {"Key", c.Key}})
}

func (v *visit) pauseSchedule(paused bool) error {
	c, err := v.client.Schedule(v.ctx, v.param("name"))
	if c.Paused = paused; err != nil {
		return err
	}
	return errorOf(v.client.PutSchedule(v.ctx, c))
}

func (v *visit) deleteSchedule() error {
	existed, err := v.client.DeleteSchedule(v.ctx, v.param("name"))
	if err == nil && !existed {
		return refuse(http.StatusNotFound, "The schedule has already been deleted.")
	}
	return err
}
