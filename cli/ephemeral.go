package cli

import "waggle/node"

type ephemeralCmd struct{}

// ephemeralFlags are the serve flags with the prefix "ephemeral-".
type ephemeralFlags struct{}

func (f *ephemeralFlags) config() node.EphemeralConfig { return node.EphemeralConfig{} }
