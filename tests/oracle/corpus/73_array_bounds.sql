-- Arrays that become rows of another one must agree in their lower bounds, too.
select array['[2:3]={4,5}'::int[], '{1,2}'];
select array['[2:3]={4,5}'::int[], '[2:3]={1,2}'];
select array['{}'::int[], null, (array[1])[2:3]];
select array[array[1,2], '{3,4}', ('[0:2]={5,6,7}'::int[])[0:1]];
select array_agg(a) from (values ('[2:3]={4,5}'::int[]), ('{1,2}')) v (a);
select array_agg(a) from (values ('[2:3]={4,5}'::int[]), ('[2:3]={1,2}')) v (a);
select array(values ('[2:3]={4,5}'::int[]), ('{1,2}'));
select array(values ('[2:3]={4,5}'::int[]), ('[2:3]={1,2}'));
select '{{1,2}}'::int[] || '[2:3]={4,5}'::int[];
select '[2:3]={4,5}'::int[] || '{{1,2}}'::int[];
select '[2:3]={4,5}'::int[] || '[0:0][2:3]={{1,2}}'::int[];
select array(select null::int[]);
select array(select '{}'::int[]);
select array(select '{1}'::int[] where false);
select array(values ('{1}'::int[]), ('{}'));
select array_agg('{{{{{{1}}}}}}'::int[]);
select array(select '1 2'::int2vector);
