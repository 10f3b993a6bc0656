// Command lagexporter runs the Kafka metrics receiver of the OpenTelemetry Collector for one scrape.
//
//	KAFKA_PASSWORD=KEY lagexporter HOST:PORT
//
// It prints one value per line, as in "kafka.consumer_group.lag group=g partition=0 topic=t 5".
package main

import (
	"context"
	"fmt"
	"log"
	"os"
	"slices"
	"strings"

	"github.com/open-telemetry/opentelemetry-collector-contrib/receiver/kafkametricsreceiver"
	"go.opentelemetry.io/collector/component"
	"go.opentelemetry.io/collector/confmap"
	"go.opentelemetry.io/collector/consumer"
	"go.opentelemetry.io/collector/pdata/pmetric"
	"go.opentelemetry.io/collector/receiver"
	nometrics "go.opentelemetry.io/otel/metric/noop"
	notraces "go.opentelemetry.io/otel/trace/noop"
	"go.uber.org/zap"
)

type object = map[string]any

// host is a collector without extensions.
type host struct{}

func (host) GetExtensions() map[component.ID]component.Component { return nil }

func main() {
	if len(os.Args) != 2 {
		log.Fatal("usage: KAFKA_PASSWORD=KEY lagexporter HOST:PORT")
	}
	if err := scrape(context.Background(), os.Args[1], os.Getenv("KAFKA_PASSWORD")); err != nil {
		log.Fatal(err)
	}
}

func scrape(ctx context.Context, address, password string) error {
	factory := kafkametricsreceiver.NewFactory()
	config := factory.CreateDefaultConfig()
	options := confmap.NewFromStringMap(object{
		"brokers":  []string{address},
		"scrapers": []string{"brokers", "topics", "consumers"},
		"auth":     object{"sasl": object{"mechanism": "PLAIN", "username": "exporter", "password": password}},
		"metrics":  object{"kafka.topic.log_retention_period": object{"enabled": true}},
	})
	if err := options.Unmarshal(config); err != nil {
		return fmt.Errorf("configure the receiver: %w", err)
	}

	scraped := make(chan pmetric.Metrics, 1)
	sink, err := consumer.NewMetrics(func(_ context.Context, metrics pmetric.Metrics) error {
		scraped <- metrics
		return nil
	})
	if err != nil {
		return err
	}

	settings := receiver.Settings{ID: component.NewID(factory.Type())}
	settings.Logger = zap.Must(zap.NewProduction())
	settings.MeterProvider = nometrics.NewMeterProvider()
	settings.TracerProvider = notraces.NewTracerProvider()
	running, err := factory.CreateMetrics(ctx, settings, config, sink)
	if err != nil {
		return fmt.Errorf("create the receiver: %w", err)
	}
	if err := running.Start(ctx, host{}); err != nil {
		return fmt.Errorf("start the receiver: %w", err)
	}

	metrics := <-scraped
	for _, resource := range metrics.ResourceMetrics().All() {
		for _, scope := range resource.ScopeMetrics().All() {
			for _, metric := range scope.Metrics().All() {
				printMetric(metric)
			}
		}
	}
	return running.Shutdown(ctx)
}

func printMetric(metric pmetric.Metric) {
	var points pmetric.NumberDataPointSlice
	if metric.Type() == pmetric.MetricTypeSum {
		points = metric.Sum().DataPoints()
	} else {
		points = metric.Gauge().DataPoints()
	}

	for _, point := range points.All() {
		var labels []string
		for name, value := range point.Attributes().All() {
			labels = append(labels, " "+name+"="+value.AsString())
		}
		slices.Sort(labels)
		fmt.Println(metric.Name()+strings.Join(labels, ""), point.IntValue())
	}
}
