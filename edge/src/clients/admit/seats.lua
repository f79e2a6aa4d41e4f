-- Takes a seat. KEYS: the displaced sessions, the client's sessions, and then one set for each limit.
-- ARGV: the session, the time, how long a seat is held, the latest expiry of a seat that may be taken over, the limits, and last the session that it
-- replaces, or 'ask' to change nothing.
-- Returns 0, or the number of the limit that is reached.
local session, now, hold = ARGV[1], tonumber(ARGV[2]), tonumber(ARGV[3])
for _, key in ipairs(KEYS) do
  redis.call('ZREMRANGEBYSCORE', key, '-inf', now)
end

local previous
if redis.call('ZSCORE', KEYS[3], ARGV[#ARGV]) then
  previous = ARGV[#ARGV]
elseif not redis.call('ZSCORE', KEYS[3], session) then
  previous = redis.call('ZRANGEBYSCORE', KEYS[2], '-inf', ARGV[4], 'LIMIT', 0, 1)[1]
end
for i = 3, #KEYS do
  local is_seated = redis.call('ZSCORE', KEYS[i], previous or session)
  if not is_seated and redis.call('ZCARD', KEYS[i]) >= tonumber(ARGV[i + 2]) then
    return i - 2
  end
end
if ARGV[#ARGV] == 'ask' then
  return 0
end

for i = 2, #KEYS do
  if previous then
    redis.call('ZREM', KEYS[i], previous)
  end
  redis.call('ZADD', KEYS[i], now + hold, session)
  redis.call('PEXPIRE', KEYS[i], hold)
end
if previous then
  redis.call('ZADD', KEYS[1], now + hold, previous)
  redis.call('PEXPIRE', KEYS[1], hold)
end
redis.call('ZREM', KEYS[1], session)
return 0
