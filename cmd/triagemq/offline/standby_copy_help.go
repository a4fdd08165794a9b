package offline

// standbyCopyDetails says what "standby copy" does with each kind of message.
const standbyCopyDetails = "Without an administrator's login, the copied dead letters cannot be replayed. After a rejoin, " +
	"the command finds the subdirectory superseded-TIME by itself. It needs room in TMPDIR for the " +
	"part of the log that it replays. If it is killed, delete its directory triagemq-copy-* there.\n\n" +
	"A ready, unacked or dead-lettered message is appended to the same queue, and its count of " +
	"deliveries starts again. A deduplicating queue drops it if the promoted site has accepted its " +
	"ID. If several messages of one queue have the same deduplication ID, the command moves the ID of " +
	"the later ones into the header x-imported, so that the queue does not drop them.\n\n" +
	"A message that waits for a retry or a delay waits for the rest of that time, in its own delayed " +
	"exchange or in the exchange standby-copy.delayed.QUEUE. Delete these exchanges once no message " +
	"is waiting in them. A message with x-run-at always waits in its own queue.\n\n" +
	"A member of a batch is copied as an ordinary job, for which no batch waits. A completion job " +
	"that waits for its batch is not copied, because a copy could run too early. The command names " +
	"its batch and exits with 4.\n\n" +
	"A message in a stream is appended with a new offset. In a topic, it keeps its partition if the " +
	"new cluster has that partition. A Kafka record gets a new timestamp, and has the old one in the " +
	"header x-kafka-timestamp.\n\n" +
	"A message that was published before the standby stopped receiving the log is skipped, even if it " +
	"was dead-lettered or became due after that. If an operator moved, replayed, edited or restored " +
	"it afterward, it is copied as a possible duplicate, because the new cluster has it only in its " +
	"earlier form or place. A message in an exclusive queue is skipped, because such a queue ends " +
	"with its connection.\n\n" +
	"A job from a schedule or a feed is copied as a possible duplicate. The new cluster may run the " +
	"schedule too, and its feed turns the copied stream records into jobs. Queues are copied before " +
	"streams, so the feed's new jobs come after the copied ones.\n\n" +
	"A message is not copied if its virtual host or queue is missing, its queue or key is full, its " +
	"delayed exchange lacks a binding, or the broker refuses it. Neither are the messages behind it. " +
	"Fix the cause and run the command again. To get the delayed exchange that the flag --delay of " +
	"\"triagemq publish\" creates, publish one delayed message in that virtual host. You can also " +
	"import the old site's definitions. Check them with a dry run first, because an import also " +
	"reverts passwords and settings that have changed since the promotion.\n\n" +
	"The old node's snapshots may all be newer than the last entry that the standby received. The " +
	"command then cannot replay that part of the log, and copies three more kinds of message as " +
	"possible duplicates. First, it copies those that were dead-lettered or became due between that " +
	"entry and the snapshot. Second, it copies all messages that were ever moved, and all messages " +
	"and dead letters of ordered queues, unless the log shows that no operator moved a message in " +
	"that time. Third, if the log does not show whether a later leader replaced the last entries that " +
	"the standby received, it copies the messages from the ten minutes before those entries. Use " +
	"--dry-run to find the old node with the fewest possible duplicates.\n\n" +
	"The header x-standby-copy of each copy has the old cluster's ID, and x-imported holds the " +
	"original exchange and user_id. A copy keeps its routing key, but an SQS client sees a new " +
	"MessageId. A message that its publisher has resent to the new site is copied too, so consumers " +
	"can see it twice. A repeated run copies nothing twice, unless it cannot prove that an earlier " +
	"run copied a message. It then counts the copy as a possible duplicate.\n\n" +
	"Exit code 0 means only that no message remains to be copied from this data directory. Another " +
	"old node may have a longer log. \"triagemq standby rejoin\" compares the log of each node with the " +
	"files copied.json, and names the nodes that may have further messages. Run the copy again with " +
	"the data directory of one of those nodes. A dry run does not write copied.json, and a rejoin " +
	"does not see the file in a duplicate of a data directory."
