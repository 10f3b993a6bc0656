package cli

type copyCmd struct{}
