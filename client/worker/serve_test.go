package worker

import (
	"context"
	"testing"

	"github.com/stretchr/testify/require"
)

func TestServeKeepsNoSliceOfItsCaller(t *testing.T) {
	t.Parallel()
	config := Config{Topics: []string{"orders.*"}, Middleware: []Middleware{func(next Func) Func { return next }}}
	handlers := []Handler{Handle(func(context.Context, Message[int]) error { return nil })}

	queue := Serve(config, handlers...)
	clear(config.Topics)
	clear(config.Middleware)
	clear(handlers)

	require.Equal(t, []string{"orders.*"}, queue.config.Topics)
	require.NotNil(t, queue.config.Middleware[0])
	require.NotNil(t, queue.handlers[0].call)
}
