-- The public traffic of each VM, as quotas count it: a copy of each node's ledger.
CREATE TABLE IF NOT EXISTS public_traffic (
  began     DATETIME(3)     NOT NULL, -- a new row begins at midnight in UTC, and with each day or period of the VM's quotas
  node      VARCHAR(255)    NOT NULL, -- where it was counted: a VM that moves has rows of both nodes
  vm        VARCHAR(255)    NOT NULL,
  owner     VARCHAR(255)    NOT NULL, -- of the VM when the traffic passed, or empty
  bytes_in  BIGINT UNSIGNED NOT NULL, -- to the VM
  bytes_out BIGINT UNSIGNED NOT NULL,
  PRIMARY KEY (began, node, vm, owner)
) CHARACTER SET utf8mb4 COLLATE utf8mb4_bin;
