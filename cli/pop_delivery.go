package cli

import (
	"cmp"
	"context"
	"errors"
	"fmt"
	"slices"

	"github.com/alecthomas/kong"

	"waggle/client"
)

// maxPerKey is the highest perKey that brokers accept.
const maxPerKey = 10_000

var errPerKey = usageError("--per-key requires --delivery key")

// AfterApply implements kong's hook. The path has the flags that were given or come from variables.
func (c *PopCmd) AfterApply(command *kong.Context) error {
	c.followsGroup = !slices.ContainsFunc(command.Path, func(p *kong.Path) bool {
		return p.Flag != nil && p.Flag.Name == "delivery"
	})
	return nil
}

// followGroup gives the request the mode of the existing group, unless the user chose one. It reports whether it did.
func (p *popper) followGroup(ctx context.Context, request *client.PopRequest) bool {
	if !p.command.followsGroup {
		return false
	}

	settings, err := p.client.GroupSettings(ctx, request.Group, request.Queue)
	if err != nil {
		return false
	}
	request.Delivery = settings.Delivery
	return true
}

// leasesMessages reports whether leases hold single messages instead of partitions.
func leasesMessages(mode client.DeliveryMode) bool {
	return mode == client.PerKey || mode == client.PerMessage
}

// explainRefusal names the flag that a pop in the wrong mode needs, and sets the exit code of a refused mode.
func (p *popper) explainRefusal(ctx context.Context, err error) error {
	c := p.command
	if errors.Is(err, client.ErrUnsupported) && leasesMessages(client.DeliveryMode(c.Delivery)) {
		return Fail(ExitRefused, err)
	}
	if !errors.Is(err, client.ErrDeliveryMismatch) {
		return err
	}

	settings, readErr := p.client.GroupSettings(ctx, c.Group, c.Queue)
	if readErr != nil {
		return Fail(ExitRefused, fmt.Errorf("%w; give the group's mode with --delivery", err))
	}
	if settings.Delivery == client.DeliveryMode(c.Delivery) { // the group has no mode yet
		return Fail(ExitRefused, err)
	}

	group := cmp.Or(c.Group, client.QueueModeGroup)
	change := configureCommand(group, c.Queue, append(c.words(p.client), "--delivery", c.Delivery)...)
	const format = "group %s of queue %s has %s delivery: use --delivery %[3]s, or change the mode with `%s`"
	return Fail(ExitRefused, fmt.Errorf(format, group, c.Queue, settings.Delivery, change))
}

// suggestAck explains why a pop without acks can end although the queue has more messages.
func (p *popper) suggestAck(mode client.DeliveryMode) {
	if p.written == 0 || p.command.Ack || p.command.AutoAck || mode == client.PerMessage {
		return
	}

	held := "partitions"
	if mode == client.PerKey {
		held = "keys"
	}
	printf(p.stderr, "waggle: stopped after %d messages: use --ack to consume more from the same %s\n", p.written, held)
}
