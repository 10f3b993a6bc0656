package main

import (
	"context"
	"fmt"
	"time"

	"waggle/client/task"
)

type document struct {
	Doc       int `json:"doc"`
	PageCount int `json:"page_count"`
}

type page struct {
	Doc  int `json:"doc"`
	Page int `json:"page"`
}

// report is what became of a document.
type report struct {
	Verdict  string   `json:"verdict"`
	Pages    []string `json:"pages"`
	Comments []string `json:"comments"`
}

var (
	app    = task.NewApp("docs", task.Config{})
	review = task.Define(app, "review", reviewDocument)
	ocr    = task.Define(app, "ocr", readPage)
)

// reviewDocument fails without a verdict in 24 hours. That refunds the charge, as a cancellation does.
func reviewDocument(ctx context.Context, d document) (r report, err error) {
	charge := func(ctx context.Context) (string, error) { return pay(ctx, d.Doc, task.Current(ctx).IdempotencyKey) }
	if _, err := task.Step(ctx, "charge", charge, task.StepRetries(3), task.Undo(refund)); err != nil {
		return r, err
	}

	var pages task.Jobs[string]
	for n := range d.PageCount {
		pages = append(pages, ocr.Job(page{Doc: d.Doc, Page: n}))
	}
	if r.Pages, err = task.Run(ctx, "pages", pages); err != nil {
		return r, err
	}

	if err := announce(ctx, d.Doc); err != nil {
		return r, err
	}
	r.Verdict, r.Comments, err = awaitVerdict(ctx)
	return r, err
}

// announce was added by a deploy. Reviews that were already open skip it.
func announce(ctx context.Context, doc int) error {
	isPatched, err := task.Patched(ctx, "notifications")
	if err != nil || !isPatched {
		return err
	}

	_, err = task.Step(ctx, "notify", func(ctx context.Context) (task.None, error) {
		return task.None{}, notifyReviewers(ctx, doc)
	})
	return err
}

func awaitVerdict(ctx context.Context) (verdict string, comments []string, _ error) {
	opened, err := task.Now(ctx, "opened")
	if err != nil {
		return "", nil, err
	}

	deadline := opened.Add(24 * time.Hour)
	for n := 0; ; n++ {
		message, err := task.ReceiveUntil[string](ctx, fmt.Sprint("event-", n), deadline, "comment", "verdict")
		if err != nil || message.Topic == "verdict" {
			return message.Value, comments, err
		}
		comments = append(comments, message.Value)
	}
}
