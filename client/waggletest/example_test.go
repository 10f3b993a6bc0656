package waggletest_test

import (
	"context"
	"errors"
	"fmt"
	"log"
	"time"

	"waggle/client"
	"waggle/client/waggletest"
	"waggle/client/worker"
)

func Example() {
	type Email struct{ To string }
	ctx := context.Background()

	recorder := waggletest.NewRecorder()
	emails := client.NewStream[Email](recorder.Client(), "emails")
	if err := emails.Send(ctx, Email{To: "ana"}); err != nil {
		log.Fatal(err)
	}
	sent := recorder.Sent("emails")
	fmt.Println(string(sent[0].Payload))

	handler := worker.Handle(func(_ context.Context, m worker.Message[Email]) error {
		return worker.RetryAfter(time.Minute, errors.New(m.Value.To+" has a full mailbox"))
	})
	outcome := waggletest.RunHandler(ctx, handler, sent[0], 1)
	fmt.Println(outcome.Status, outcome.Delay, outcome.Err)
	// Output:
	// {"To":"ana"}
	// failed 1m0s ana has a full mailbox
}
