-- A task queue for Redis with what Waggle's gives: unique ids, priorities, leases, fencing tokens
-- and stored results. Each call handles a batch.
--   add ID BODY ...          returns how many were new
--   take WORKER COUNT        returns the id, token and body of each task
--   done ID TOKEN RESULT ... returns how many were accepted
local LEASE_MILLIS = 30000
local time = redis.call('TIME')
local now = time[1] * 1000 + math.floor(time[2] / 1000)
local count = 0

if ARGV[1] == 'add' then
  for i = 2, #ARGV, 2 do
    local key = 'task:' .. ARGV[i]
    if redis.call('EXISTS', key) == 0 then
      local rank = redis.call('INCR', 'added')
      redis.call('HSET', key, 'state', 'open', 'body', ARGV[i + 1], 'rank', rank, 'added_at', now)
      redis.call('ZADD', 'ready', rank, ARGV[i])
      count = count + 1
    end
  end
  return count
end

if ARGV[1] == 'take' then
  for _, id in ipairs(redis.call('ZRANGE', 'leases', 0, now, 'BYSCORE')) do
    redis.call('ZREM', 'leases', id)
    redis.call('HINCRBY', 'task:' .. id, 'attempts', 1)
    redis.call('ZADD', 'ready', redis.call('HGET', 'task:' .. id, 'rank'), id)
  end
  local ready, grants = redis.call('ZPOPMIN', 'ready', ARGV[3]), {}
  for i = 1, #ready, 2 do
    local key, token = 'task:' .. ready[i], tostring(redis.call('INCR', 'token'))
    redis.call('HSET', key, 'holder', ARGV[2], 'token', token)
    redis.call('ZADD', 'leases', now + LEASE_MILLIS, ready[i])
    table.insert(grants, {ready[i], token, redis.call('HGET', key, 'body')})
  end
  return grants
end

for i = 2, #ARGV, 3 do
  local key = 'task:' .. ARGV[i]
  if redis.call('HGET', key, 'token') == ARGV[i + 1] and redis.call('ZREM', 'leases', ARGV[i]) == 1 then
    redis.call('HSET', key, 'state', 'done', 'result', ARGV[i + 2], 'ended_at', now)
    count = count + 1
  end
end
return count
