package show

import (
	"testing"

	"github.com/stretchr/testify/require"
)

func TestAlikeFindsWhatWasMeant(t *testing.T) {
	t.Parallel()
	names := []string{"orders", "orders-eu", "bills", "Order"}
	require.Equal(t, []string{"Order", "orders", "orders-eu"}, Alike("order", names))
	require.Equal(t, []string{"bills"}, Alike("bils", names))
	require.Empty(t, Alike("letters", names))
}

func TestEscapeKeepsOrdinaryText(t *testing.T) {
	t.Parallel()
	const text = "Zoë 注文 שלום 👩\u200d💻 C:\\new"
	require.Equal(t, text, EscapeValue(text))
	require.Equal(t, "\ufffd", EscapeValue("\x9b"))
	require.Equal(t, `$'a\033\047\012'`, ShellWord("a\x1b'\n"))
}
