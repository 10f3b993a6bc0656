package rounds

import (
	"testing"

	"github.com/stretchr/testify/require"

	"waggle/broker/internal/contract"
	"waggle/broker/internal/delivery"
)

func TestTheDeliveryLimitDoesNotApplyToSQS(t *testing.T) {
	var c Config
	document := []byte(`{"deliveryLimit":3}`)
	require.Equal(t, 3, c.deliveryPolicy(delivery.GroupRef{Name: "workers"}, document).DeliveryLimit)
	require.Zero(t, c.deliveryPolicy(delivery.GroupRef{Name: contract.SQSGroup}, document).DeliveryLimit)
}
