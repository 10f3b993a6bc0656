package main

import (
	"context"
	"fmt"
	"time"

	"waggle/client/task"
)

type order struct {
	ID int `json:"id"`
}

type payment struct {
	Amount int `json:"amount"`
}

type parcel struct {
	Order  int    `json:"order"`
	Charge string `json:"charge"`
	Amount int    `json:"amount"`
}

var (
	app      = task.NewApp("checkout", task.Config{})
	checkout = task.Define(app, "checkout", checkOut)
	ship     = task.Define(app, "ship", shipParcel)
)

// checkOut runs from its beginning after each wait. Steps and waits that have ended return what is stored.
func checkOut(ctx context.Context, o order) (string, error) {
	charge, err := task.Step(ctx, "charge", func(ctx context.Context) (string, error) {
		return pay(ctx, o.ID, task.Current(ctx).IdempotencyKey)
	})
	if err != nil {
		return "", err
	}

	paid, err := task.WaitFor[payment](ctx, fmt.Sprint("paid:", o.ID), time.Hour)
	if err != nil {
		return "", err
	}
	if err := task.Sleep(ctx, "cooling-off", 14*24*time.Hour); err != nil {
		return "", err
	}
	return task.Run(ctx, "ship", ship.Job(parcel{Order: o.ID, Charge: charge, Amount: paid.Amount}))
}
