// Package javatest runs Java programs and Apache Kafka beside waggle brokers. Its own tests run Kafka's Java clients,
// tools and frameworks against three brokers.
//
//	cluster := javatest.StartCluster(t)
//	topics := javatest.Program{Module: javatest.KafkaModule, Class: "org.apache.kafka.tools.TopicCommand"}
//	output := topics.Run(t, "--bootstrap-server", cluster.Bootstrap(), "--list")
//
// A module is a folder of deploy/test/kafka-java, which is built when a test first uses it. Tests are skipped unless
// WAGGLE_TEST_KAFKA_JAVA is set, as `make test-kafka-java` does. A package that starts waggle brokers must call
// testkit.Main.
package javatest
