// The driver for kafkajs. README.md describes its commands. Only gzip is built into this client.
const fs = require('node:fs')
const { CompressionTypes, Kafka, Partitioners, logLevel } = require('kafkajs')

const { BROKERS, TOPIC: topic, GROUP, CODEC, PASSWORD } = process.env
const kafka = new Kafka({
  brokers: BROKERS.split(','),
  sasl: PASSWORD ? { mechanism: 'plain', username: 'test', password: PASSWORD } : undefined,
  connectionTimeout: 10000,
  logLevel: logLevel.WARN,
  logCreator: () => entry => console.error(JSON.stringify(entry.log)),
})

function readMessages() {
  const lines = fs.readFileSync(0, 'utf8').trim().split('\n')
  return lines.map(line => line.split(' ')).map(([key, value]) => ({ key, value }))
}

async function produce() {
  const messages = readMessages()
  const compression = { none: CompressionTypes.None, gzip: CompressionTypes.GZIP }[CODEC]

  const producer = kafka.producer({ idempotent: true, createPartitioner: Partitioners.DefaultPartitioner })
  await producer.connect()
  await producer.send({ topic, messages, compression })
  await producer.disconnect()
}

async function consume() {
  const consumer = kafka.consumer({ groupId: GROUP, heartbeatInterval: 500, maxWaitTimeInMs: 500 })
  process.once('SIGTERM', () => consumer.disconnect())

  await consumer.connect()
  await consumer.subscribe({ topic, fromBeginning: true })
  await consumer.run({
    eachMessage: async ({ partition, message }) => {
      console.log(`${partition} ${message.offset} ${message.key} ${message.value}`)
    },
  })
}

async function transact() {
  const messages = readMessages()
  const producer = kafka.producer({
    transactionalId: topic,
    idempotent: true,
    maxInFlightRequests: 1,
    createPartitioner: Partitioners.DefaultPartitioner,
  })
  await producer.connect()

  for (const end of ['abort', 'commit']) {
    const transaction = await producer.transaction()
    await transaction.send({ topic, messages })
    await transaction[end]()
  }
  await producer.disconnect()
}

const commands = { produce, consume, transact }
commands[process.argv[2]]().catch(error => {
  console.error(error)
  process.exit(1)
})
