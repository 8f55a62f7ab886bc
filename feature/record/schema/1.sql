-- Times are in UTC. Text is compared exactly: upper and lower case differ.

CREATE TABLE IF NOT EXISTS fleet (
  id      VARCHAR(64)     NOT NULL PRIMARY KEY,
  version BIGINT UNSIGNED NOT NULL -- the log index up to which the state is recorded
) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin;

CREATE TABLE IF NOT EXISTS vms (
  id      VARCHAR(255)    NOT NULL PRIMARY KEY,
  name    VARCHAR(255)    NOT NULL,
  owner   VARCHAR(255),
  kind    VARCHAR(64),
  node    VARCHAR(255),             -- where it runs or last ran
  state   VARCHAR(16)     NOT NULL, -- declared, running, migrating, stopped, lost, gone, or forgotten: no longer in the registry
  version BIGINT UNSIGNED NOT NULL, -- log index of the last change; writes with an older one change nothing
  KEY (owner),
  KEY (name)
) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin;

CREATE TABLE IF NOT EXISTS blocks (
  id          VARCHAR(24)     NOT NULL PRIMARY KEY,
  target_type VARCHAR(8)      NOT NULL, -- vm, prefix, account or list
  target      VARCHAR(255)    NOT NULL,
  kind        VARCHAR(16)     NOT NULL,
  direction   VARCHAR(8)      NOT NULL,
  reason      VARCHAR(64)     NOT NULL,
  note        TEXT,
  state       VARCHAR(16)     NOT NULL, -- pending, active, lifted, ended, or unknown: its end was not recorded
  set_by      VARCHAR(255)    NOT NULL,
  set_at      DATETIME(3)     NOT NULL,
  began       DATETIME(3),              -- when it came into force
  ends_at     DATETIME(3),              -- the agreed end
  ended       DATETIME(3),
  ended_by    VARCHAR(255),             -- who lifted it, or schedule:end
  version     BIGINT UNSIGNED NOT NULL,
  KEY (target),
  KEY (began)
) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin;

CREATE TABLE IF NOT EXISTS incidents (
  id      VARCHAR(64)     NOT NULL PRIMARY KEY,
  vm      VARCHAR(255)    NOT NULL,
  name    VARCHAR(255),             -- of the VM when the incident began
  owner   VARCHAR(255),             -- of the VM when the incident began
  node    VARCHAR(255)    NOT NULL, -- where it was seen last
  kind    VARCHAR(64)     NOT NULL,
  began   DATETIME(3)     NOT NULL,
  ended   DATETIME(3),
  peak    DOUBLE          NOT NULL,
  ceiling DOUBLE          NOT NULL,
  version BIGINT UNSIGNED NOT NULL,
  KEY (vm, began),
  KEY (owner, began),
  KEY (began)
) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin;

-- The blocks that hold or held each VM, by itself or through its account.
CREATE SQL SECURITY INVOKER VIEW vm_blocks AS
  SELECT v.id AS vm, v.name, v.owner, b.id AS block, b.target_type, b.kind, b.direction, b.reason, b.note, b.state, b.set_by, b.set_at, b.began, b.ended, b.ended_by
    FROM blocks b JOIN vms v ON v.id = b.target WHERE b.target_type = 'vm'
  UNION ALL
  SELECT v.id, v.name, v.owner, b.id, b.target_type, b.kind, b.direction, b.reason, b.note, b.state, b.set_by, b.set_at, b.began, b.ended, b.ended_by
    FROM blocks b JOIN vms v ON v.owner = b.target WHERE b.target_type = 'account';

-- The traffic of each VM, as totals of a span. By minute at first; old spans are joined to five minutes, then to hours.
CREATE TABLE IF NOT EXISTS traffic (
  vm              VARCHAR(255)      NOT NULL,
  seconds         SMALLINT UNSIGNED NOT NULL, -- length of the span: 60, 300 or 3600
  began           DATETIME          NOT NULL,
  node            VARCHAR(255)      NOT NULL, -- where it was counted: a VM that moves has rows of both nodes
  bytes_in        BIGINT UNSIGNED   NOT NULL, -- to the VM
  bytes_out       BIGINT UNSIGNED   NOT NULL,
  packets_in      BIGINT UNSIGNED   NOT NULL,
  packets_out     BIGINT UNSIGNED   NOT NULL,
  connections_in  BIGINT UNSIGNED, -- new TCP connections; NULL where the node counts bytes and packets only
  connections_out BIGINT UNSIGNED,
  mail_out        BIGINT UNSIGNED, -- connections to mail servers
  PRIMARY KEY (vm, seconds, began, node)
) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin;

-- The health of each node in a minute; NULL where unknown. docs/monitoring.md explains the figures.
CREATE TABLE IF NOT EXISTS health (
  node            VARCHAR(255) NOT NULL,
  began           DATETIME     NOT NULL,
  cpu_busy        FLOAT, -- percent of the time, all cores
  cpu_wait        FLOAT, -- percent of the time in which some task waited for a core
  softirq_busy    FLOAT, -- percent of the time that the busiest core spent on packets
  memory_left     FLOAT, -- percent
  memory_wait     FLOAT, -- percent of the time in which all tasks waited for memory
  disk_wait       FLOAT, -- percent of the time in which all tasks waited for disks
  disk_left       FLOAT, -- percent, of the fullest file system
  disk_latency    FLOAT, -- milliseconds, of the slowest
  packets_dropped FLOAT, -- a second, because queues of cores were full
  packets_lost    FLOAT, -- percent, of the worst network card
  conntrack_used  FLOAT, -- percent
  PRIMARY KEY (node, began)
) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin;

-- Traffic in Mbit/s by five minutes, for percentiles. Rows that were joined to hours are left out.
CREATE SQL SECURITY INVOKER VIEW traffic_rate AS
  SELECT vm, TIMESTAMP '2000-01-01 00:00:00' + INTERVAL (TIMESTAMPDIFF(SECOND, '2000-01-01', began) DIV 300) * 300 SECOND AS began,
         SUM(bytes_in) * 8 / 300 / 1e6 AS mbit_in, SUM(bytes_out) * 8 / 300 / 1e6 AS mbit_out
    FROM traffic WHERE seconds <= 300
   GROUP BY vm, TIMESTAMP '2000-01-01 00:00:00' + INTERVAL (TIMESTAMPDIFF(SECOND, '2000-01-01', began) DIV 300) * 300 SECOND;
