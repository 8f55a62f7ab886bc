INSERT INTO public_traffic (began, node, vm, owner, bytes_in, bytes_out)
SELECT j.began, j.node, j.vm, j.owner, j.bytes_in, j.bytes_out FROM JSON_TABLE(?, '$[*]' COLUMNS (
  began     DATETIME(3)                        PATH '$[0]',
  node      VARCHAR(255) CHARACTER SET utf8mb4 PATH '$[1]',
  vm        VARCHAR(255) CHARACTER SET utf8mb4 PATH '$[2]',
  owner     VARCHAR(255) CHARACTER SET utf8mb4 PATH '$[3]',
  bytes_in  BIGINT UNSIGNED                    PATH '$[4]',
  bytes_out BIGINT UNSIGNED                    PATH '$[5]'
)) AS j
ON DUPLICATE KEY UPDATE -- a ledger that has lost or deleted a file must not lower a recorded sum
  bytes_in  = GREATEST(VALUES(bytes_in), public_traffic.bytes_in),
  bytes_out = GREATEST(VALUES(bytes_out), public_traffic.bytes_out)
