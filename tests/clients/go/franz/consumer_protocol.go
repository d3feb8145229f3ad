package main

import (
	"fmt"
	"slices"
	"time"

	"github.com/twmb/franz-go/pkg/kadm"
	"github.com/twmb/franz-go/pkg/kgo"

	"weir.tests/clients/outcome"
)

// consumerProtocol passes the partitions of a topic from one member of the consumer protocol (KIP-848) to another.
func consumerProtocol(admin *kadm.Client) error {
	const name, partitions = "franz-kip848", 4
	ctx, cancel := patience()
	defer cancel()
	if _, err := admin.CreateTopic(ctx, partitions, -1, nil, name); err != nil {
		return err
	}
	producer := client(kgo.RecordPartitioner(kgo.ManualPartitioner()))
	defer producer.Close()
	join := func(id string, options ...kgo.Opt) *kgo.Client {
		return client(append(options, kgo.ClientID(id), kgo.ConsumerGroup(name), kgo.ServerSideBalancer(), kgo.Balancers(kgo.RangeBalancer()),
			kgo.FetchMaxWait(100*time.Millisecond), kgo.ConsumeResetOffset(kgo.NewOffset().AtStart()), kgo.DisableAutoCommit())...)
	}
	// settle waits until the members have equal shares, and describes them.
	settle := func(members int) (string, error) {
		for ; ctx.Err() == nil; time.Sleep(20 * time.Millisecond) {
			described, err := admin.DescribeConsumerGroups(ctx, name)
			group := described[name]
			var shares []string
			for _, member := range group.Members {
				if len(member.Assignment[name]) == partitions/members {
					shares = append(shares, member.ClientID)
				}
			}
			if err == nil && group.State == "Stable" && len(shares) == members {
				slices.Sort(shares)
				return fmt.Sprintf("%s %v", group.AssignorName, shares), nil
			}
		}
		return "", fmt.Errorf("%d members of %s never came", members, name)
	}
	// share has the members read and commit ten new records of each partition.
	share := func(step string, members ...*kgo.Client) error {
		described, err := settle(len(members))
		if err != nil {
			return err
		}
		records := values(10*partitions, name)
		for index, record := range records {
			record.Partition = int32(index % partitions)
		}
		if err := send(producer, records...); err != nil {
			return err
		}
		var offsets []int64
		for _, member := range members {
			for wanted := len(offsets) + len(records)/len(members); len(offsets) < wanted; {
				fetches := member.PollFetches(ctx)
				if err := fetches.Err0(); err != nil {
					return err
				}
				fetches.EachRecord(func(record *kgo.Record) { offsets = append(offsets, record.Offset) })
			}
			if err := member.CommitUncommittedOffsets(ctx); err != nil {
				return err
			}
		}
		outcome.Line("kip848."+step, "%s, %d records from %d to %d", described, len(offsets), slices.Min(offsets), slices.Max(offsets))
		return nil
	}
	first := join("a", kgo.ConsumeTopics(name))
	defer first.Close()
	if err := share("one", first); err != nil {
		return err
	}
	second := join("b", kgo.ConsumeTopics("franz-kip8.8"), kgo.ConsumeRegex())
	defer second.Close()
	if err := share("two", first, second); err != nil {
		return err
	}
	first.Close()
	return share("handed-over", second)
}
