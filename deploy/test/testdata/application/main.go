// Command application pushes one message to the broker URL in its argument. The install test builds it as a separate module.
package main

import (
	"context"
	"log"
	"os"

	"waggle/client"
)

func main() {
	c, err := client.New(client.Config{URLs: os.Args[1:]})
	if err != nil {
		log.Fatal(err)
	}
	item := client.Item{Queue: "orders", Payload: []byte(`{"from":"module"}`)}
	if _, err := c.Push(context.Background(), []client.Item{item}); err != nil {
		log.Fatal(err)
	}
}
